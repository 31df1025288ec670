import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { Spool } from './spool.js'

const text = Buffer.from('a secret of the source. '.repeat(20))

function filledSpool(): Spool {
  const spool = new Spool()
  onTestFinished(() => spool.close())
  for (let at = 0; at < text.length; at += 7) spool.add(text.subarray(at, at + 7))
  return spool
}

test('a spool is read from any position', () => {
  const spool = filledSpool()
  for (let at = 0; at <= text.length; at += 5) {
    const part = Buffer.alloc(37)
    expect(part.subarray(0, spool.read(part, at))).toEqual(text.subarray(at, at + 37))
  }
})

test.skipIf(process.platform !== 'linux')('its file has no plain text, and other bytes when it is filled again', () => {
  const spool = filledSpool()
  const path = readdirSync('/proc/self/fd')
    .map((name) => `/proc/self/fd/${name}`)
    .find((each) => existsSync(each) && readlinkSync(each).includes('caskade-import-'))!
  const stored = readFileSync(path)
  expect([stored.length, stored.includes('secret')]).toEqual([text.length, false])
  expect(spool.take()).toEqual(text)
  spool.add(text)
  expect(readFileSync(path)).not.toEqual(stored)
  expect(spool.take()).toEqual(text)
})
