import { Buffer } from 'node:buffer'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { decodeRecords, encodeRecords } from './backup-record-format.js'
import { bucketBlocksIn } from './bucket-file.js'
import { BucketSpool } from './bucket-spool.js'

const listOf = (keys: string): Uint8Array =>
  encodeRecords(
    Array.from(keys, (key) => ({
      kind: 'sibling',
      key: Buffer.from(key),
      value: Buffer.alloc(600_000),
      tag: 0,
      expiresAt: 0,
      stamp: 0,
      time: 0,
    })),
  )

test('a spool keeps the siblings of a key in one block, and goes on after an interruption', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-spool-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'spool')
  const first = await BucketSpool.open(path, undefined)
  await first.add([listOf(''), listOf('abbbcd')])
  await first.add([listOf('')])
  await first.writeTo(directory, [])
  expect(readdirSync(path)).toEqual(['0'])
  writeFileSync(join(path, 'next'), 'unfinished')
  const resumed = await BucketSpool.open(path, undefined)
  await resumed.add([listOf('e')])
  await resumed.writeTo(directory, [])
  const blocks: string[] = []
  for await (const block of bucketBlocksIn(directory)!)
    blocks.push(
      blocks.length === 0 ? String(block) : Array.from(decodeRecords(block), ({ key }) => Buffer.from(key)).join(''),
    )
  expect(blocks).toEqual(['[]', 'abbb', 'cd', 'e'])
})
