import assert from 'node:assert'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Crc64 } from '../../rdb/crc64.js'
import { RdbInput } from '../../rdb/rdb-input.js'
import { readRdb } from '../../rdb/rdb-reader.js'
import { nodeWithCommands } from '../../testing/caskade-process.js'
import { contentOf, redisFixture, TestLink } from '../../testing/redis-data.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'
import { CliError, exitCode } from '../exit-code.js'
import { RedisError } from '../files/redis-connection.js'
import { KeyLoader } from './key-loader.js'

const files = ['redis-6.2.rdb', 'redis-7.4.rdb', 'redis-8.8.rdb']
const lies = ['807fffffff', '80ffffffff', '817fffffffffffffff', 'c3018040000000', 'f0ffffff7f', '7fff'].map((hex) =>
  Buffer.from(hex, 'hex'),
)

function mutated(bytes: Buffer, random: SeededRandom): Buffer {
  const at = random.below(bytes.length)
  const replaced = (length: number, by: Buffer) =>
    Buffer.concat([bytes.subarray(0, at), by, bytes.subarray(at + length)])
  return random.pick([
    () => bytes.subarray(0, at),
    () => replaced(1, Buffer.of(bytes[at]! ^ (1 << random.below(8)))),
    () => replaced(1, Buffer.of(random.below(256))),
    () => replaced(1, random.pick(lies)),
    () => replaced(1 + random.below(20), Buffer.of()),
    () => replaced(0, bytes.subarray(random.below(bytes.length)).subarray(0, 30)),
  ])()
}

test.for(files)(
  'each change of %s is an error with offset and key, and no length makes it take more memory',
  async (name) => {
    const bytes = readFileSync(redisFixture(name))
    const rules = {
      valueBytesMax: 8 << 20,
      holdsExpiry: false,
      onIncompatible() {},
      onRefused() {},
      onWarning() {},
      onProgress() {},
    }
    const random = new SeededRandom(name.length + bytes.length)
    let longest = 0
    for (const method of ['allocUnsafe', 'allocUnsafeSlow', 'alloc'] as const) {
      const original = Buffer[method]
      onTestFinished(() => void Object.assign(Buffer, { [method]: original }))
      Buffer[method] = (size: number) => {
        longest = Math.max(longest, size)
        return original(size)
      }
    }
    const reasons = new Set<string>()
    for (let round = rounds(30_000, 2000); round > 0; round--) {
      const changed = mutated(bytes, random)
      if (changed.equals(bytes)) continue
      const error = await new KeyLoader(undefined, rules)
        .loadFile({ name, read: (into, position) => changed.copy(into, 0, position), size: changed.length })
        .catch((error) => error)
      assert(error instanceof CliError && error.exitCode === exitCode.corruption, error)
      const [, offset, reason] =
        / at offset (\d+), (?:before the first key|(?:in|after) the key ".*?): ([^:]*)$/.exec(error.message) ?? []
      assert(Number(offset) <= changed.length, error.message)
      reasons.add(reason!.replace(/\d+/g, 'N'))
    }
    expect(longest).toBeLessThan(100 * bytes.length)
    expect([...reasons]).toEqual(
      expect.arrayContaining([
        'the value has the unknown RDB type N',
        'a listpack or ziplist is damaged',
        'a stream is damaged',
        'it is truncated, or a length is wrong',
      ]),
    )
  },
)

test('a damaged file writes nothing, and its error names the place', async () => {
  const { caskade, respPort } = await nodeWithCommands()
  const file = join(await temporaryDirectory(), 'dump.rdb')
  const errorOf = async (text: string) => {
    writeFileSync(file, text, 'latin1')
    const { code, err } = await caskade('import', file)
    expect(code).toBe(4)
    return err.replace(`caskade: ${file} cannot be read at `, '').trim()
  }
  const start = 'REDIS0010\x00\x01a\x011'
  expect(await errorOf(`${start}\x63\x01b\x01`)).toBe(
    'offset 17, in the key "b": the value has the unknown RDB type 99',
  )
  expect(await errorOf(`${start}\x00\x01b\x80\x7f\xff\xff\xff`)).toBe(
    'offset 22, in the key "b": it is truncated, or a length is wrong',
  )
  expect(await errorOf(start)).toBe('offset 14, after the key "a": it is truncated, or a length is wrong')
  expect(await errorOf(`${start}\xff12345678`)).toMatch(/^offset 23, after the key "a": its checksum is wrong/)
  expect(await errorOf('REDIS0099')).toMatch(/it is truncated/)
  expect(await errorOf(`${start}\x63\x01b\xff12345678`)).toMatch(/the value has the unknown RDB type 99$/)
  expect(await contentOf(respPort)).toEqual({})
})

test.for(files)(
  'RESTORE of a changed value of %s with a right checksum writes a whole value, or nothing',
  async (name) => {
    const bytes = readFileSync(redisFixture(name))
    const input = new RdbInput(bytes)
    const values: Buffer[] = []
    for (const found of readRdb(input, 1 << 20)) {
      if (!('value' in found)) continue
      const start = input.offset
      for (const _ of found.value.commands());
      values.push(
        Buffer.concat([Buffer.of(bytes[start - found.value.key.length - 2]!), bytes.subarray(start, input.offset)]),
      )
    }
    const { node } = await testNode()
    const logged = vi.spyOn(node.log, 'error')
    const link = new TestLink(node.resp.port)
    const random = new SeededRandom(bytes.length)
    const outcomes = { restored: 0, refused: 0 }
    for (let round = rounds(10_000, 600); round > 0; round--) {
      const body = Buffer.concat([mutated(random.pick(values), random), Buffer.of(10, 0)])
      const payload = Buffer.concat([body, new Crc64().update(body).bytes])
      const [, reply, old, dumped] = await link.tryPipeline([
        ['SET', 'k', 'old'],
        ['RESTORE', 'k', '0', payload, 'REPLACE'],
        ['GET', 'k'],
        ['DUMP', 'k'],
      ])
      const isRefused = reply instanceof RedisError
      outcomes[isRefused ? 'refused' : 'restored']++
      assert(Buffer.isBuffer(dumped), `${dumped}`)
      assert(!isRefused || (`${old}` === 'old' && /^(?:ERR|BUSYGROUP) /.test(reply.message)), `${reply}`)
    }
    expect(logged).not.toHaveBeenCalled()
    expect(Math.min(outcomes.restored, outcomes.refused)).toBeGreaterThan(30)
  },
)
