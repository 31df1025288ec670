import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Crc64 } from '../../rdb/crc64.js'
import { keyWarning } from '../../rdb/rdb-format.js'
import { encodeStreamMetadata, encodeStreamNode } from '../../rdb/rdb-writer.js'
import { nodeWithCommands } from '../../testing/caskade-process.js'
import { contentOf, redisFixture, TestLink } from '../../testing/redis-data.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'

function withChecksum(text: string): Buffer {
  const bytes = Buffer.from(text, 'latin1')
  return Buffer.concat([bytes, new Crc64().update(bytes).bytes])
}

async function importing(start?: Parameters<typeof nodeWithCommands>[0]) {
  const { caskade, respPort } = await nodeWithCommands(start)
  const file = join(await temporaryDirectory(), 'dump.rdb')
  const load = (text: string, ...flags: string[]) => {
    writeFileSync(file, withChecksum(`${text}\xff`))
    return caskade('import', file, '--no-progress', ...flags)
  }
  return { load, link: new TestLink(respPort) }
}

/** Encodes a stream as RDB type 19, with one stream node per entry. */
function stream(ids: bigint[], length: number, lastId: bigint, fields = [Buffer.from('a'), Buffer.from('b')]): string {
  const nodes = ids.map((id) => encodeStreamNode([{ id, fields }]))
  return Buffer.concat([
    Buffer.of(ids.length),
    ...nodes,
    encodeStreamMetadata(length, [lastId, 0n, 0n], length, 0),
  ]).toString('latin1')
}

test('a file of Redis 8.8 has what its commands write, and the rest is named', async () => {
  const [{ caskade, respPort }, { node }] = [await nodeWithCommands(), await testNode()]
  const { code, err } = await caskade('import', redisFixture('redis-8.8.rdb'), '--skip', '--no-progress')
  expect(err.replaceAll(' in database 8', '').trim().split('\n').sort()).toEqual([
    'left out: the key "array": it is an array',
    'left out: the key "expiring": it has fields with their own expiry, which Caskade does not support',
    'left out: the key "ring": it is an array',
    'left out: the key "vectors": it is a value of a module (vectorset)',
    `warning: the key "jobs": ${keyWarning.released}`,
    `warning: the key "jobs": ${keyWarning.producers}`,
  ])
  expect(code).toBe(0)
  const pending = [
    ['1-1', '', 2 ** 52],
    ['2-1', 'ada', 1],
    ['3-1', '', 0],
  ]
  const { '8 jobs': jobs, '8 persisted': persisted, ...others } = await contentOf(respPort)
  expect(jobs).toHaveProperty('value.4.0.pending', pending)
  expect(persisted).toHaveProperty('value', Object.entries({ a: '1', b: '0' }))
  await new TestLink(node.resp.port).run(...readFileSync(redisFixture('commands.txt'), 'utf8').trim().split('\n'))
  expect(others).toEqual(await contentOf(node.resp.port))
  const [, claimed] = await new TestLink(respPort).run('SELECT 8', 'XAUTOCLAIM jobs group grace 1000000000000 0 JUSTID')
  expect(`${claimed}`).toBe('0-0,1-1,3-1,')
})

test('any version is read, and an unknown type is not called damage', async () => {
  const { load, link } = await importing()
  for (const [text, reason] of [
    ['REDIS0020\0\x01a\x011\x63\x01b?', 'in the key "b": the value has the unknown RDB type 99'],
    ['REDIS0020\0\x01a\x011\xe0\xbf', 'after the key "a": the RDB opcode 224 is unknown'],
    ['VALKEY081\x1c\x01b\0\0', 'the value has the unknown RDB type 28'],
  ])
    expect(await load(text!, '--skip')).toMatchObject({
      code: 1,
      err: expect.stringContaining(`${reason}\nThe file is not damaged`),
    })
  expect(await link.call('DBSIZE')).toBe(0)
  const metadata = '\xf3\x01name\x02\x05\x05\x02xy\0'
  expect(await load(`REDIS0020${metadata}\0\x01a\x011\x1a\x01s${stream([1n], 1, 1n)}\x01\x01\0\0\0`)).toEqual({
    code: 0,
    out: 'imported 2 keys (1 stream, 1 string)\n',
    err: 'warning: the key "a": the metadata that a Redis module has attached to the key is not imported\n',
  })
  await load('VALKEY081\0\x01b\x012')
  const restore = (value: string) => ['RESTORE', 'c', '0', withChecksum(`${value}\x14\0`), 'REPLACE']
  const replies = await link.tryPipeline([`${metadata}\0\x013`, '\x63?', '\x1c\0\0'].map(restore))
  expect(`${replies}`).toMatch(
    /^OK,.*cannot be stored: the value has the unknown RDB type 99,.*cannot be stored: it is an array$/,
  )
  expect(`${await link.call('MGET', 'a', 'b', 'c')}`).toBe('1,2,3')
})

test('an odd key stops no file', async () => {
  const { load, link } = await importing()
  expect(await load(`REDIS0010\x13\x01m${stream([1n], 2, 1n)}\x13\x01f${stream([1n, 2n], 1, 2n)}`)).toMatchObject({
    code: 0,
    err: expect.stringContaining(`warning: the key "m": the stream's stored length is 2, but it has 1 entries`),
  })
  expect(await link.run('XLEN m', 'XLEN f', 'DEL m f')).toEqual([1, 2, 2])
  const odd = [
    `\x13\x01a${stream([2n, 1n], 2, 2n)}`,
    `\x13\x01b${stream([2n], 1, 1n)}`,
    `\x13\x01c${stream([1n], 1, 1n, [])}`,
    '\x03\x01d\x01\x01x\xfd',
    '\x10\x01e\x03bad',
  ]
  const text = `REDIS0010${odd.join('')}\0\x04last\x011`
  expect(await load(text)).toMatchObject({
    code: 4,
    err: expect.stringContaining('cannot import the key "a": a stream is damaged'),
  })
  const { code, err } = await load(text, '--skip')
  expect([code, `${err.match(/(?<=^left out: the key ")./gm)}`]).toEqual([0, 'a,b,c,d,e'])
  expect(`${await link.call('KEYS', '*')}`).toBe('last')
})

test('--skip leaves out the whole of a key that only the node refuses', async () => {
  const { load, link } = await importing(deployments[1]!.testNode)
  const wide = stream([2n], 2, 2n, Array(14).fill(Buffer.alloc(1 << 20)))
  const first = encodeStreamNode([{ id: 1n, fields: [Buffer.from('a'), Buffer.from('b')] }]).toString('latin1')
  expect(await load(`REDIS0010\x13\x01s\x02${first}${wide.slice(1)}\0\x04last\x011`, '--skip')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^imported 1 key .*; 1 left out/),
    err: expect.stringContaining('left out: the key "s": the node answers'),
  })
  expect(`${await link.call('KEYS', '*')}`).toBe('last')
})
