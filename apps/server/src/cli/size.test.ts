import { expect, test } from 'vitest'
import { caskade } from '../testing/caskade-process.js'

const size = (flags: string) => caskade(`size --keys 1000 --ops 1000 ${flags}`.trim().split(' '))

test.each([
  ['', 'Redis pipelines of 16 commands, sent to the leaders of their keys'],
  ['--batch 1 --routing any', 'Redis commands without a pipeline, sent to any node'],
  ['--protocol http', 'HTTP requests for single keys, sent to any node'],
  ['--protocol http --batch 100 --replicas 5', 'HTTP batches of 100 keys with ?atomic=false, sent to any node'],
  ['--protocol http --pipeline 8 --routing leaders', 'HTTP batches of 8 keys with ?atomic=false, sent to the leaders'],
])('size %s says what it assumes', async (flags, assumption) => {
  expect(await size(flags)).toMatchObject({ code: 0, out: expect.stringContaining(`It assumes ${assumption}`) })
})

test('--batch is another name for --pipeline, and must not contradict it', async () => {
  expect(await size('--batch 64 -o json')).toEqual(await size('--pipeline 64 -o json'))
  expect(await size('--batch 64 --pipeline 2')).toMatchObject({ code: 2, err: expect.stringContaining('only one') })
})

test('the estimate follows the protocol and the kind of bucket', async () => {
  const us = async (flags: string): Promise<number> => JSON.parse((await size(`${flags} -o json`)).out).cpuUsPerOp
  expect(await us('--protocol http')).toBeGreaterThan(await us('--batch 1 --routing any'))
  expect(await us('--protocol http --kind multi-master')).toBeGreaterThan(await us('--batch 1 --kind multi-master'))
})
