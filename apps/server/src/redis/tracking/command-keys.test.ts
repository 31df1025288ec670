import { databasePrefixes } from '@caskade/engine'
import { expect, test } from 'vitest'
import { commands, queued } from '../../testing/tracking-rig.js'
import { ScriptCache, scriptOf, sha1Of } from '../scripts/script-cache.js'
import { declaredKeys, isCacheable, type ScriptUser, scriptReads, writtenKeys } from './command-keys.js'

const inDatabase = (database: number, key: string): string =>
  Buffer.from(databasePrefixes[database]!).toString('latin1') + key
const unrestricted: ScriptUser = { isRestricted: false, denial: () => expect.unreachable() }
const allowedOnly = (...names: string[]) =>
  ({ isRestricted: true, denial: ({ name }) => (names.includes(name) ? undefined : {}) }) as ScriptUser
const nodeOf = (cache = new ScriptCache()) => ({ commands, scripts: { cache } })

test.each([
  ['GET a', true, ['a'], []],
  ['MGET a  b', true, ['a', 'b'], []],
  ['SET a b', false, ['a'], ['a']],
  ['MSET a 1 b 2 c 3', false, ['a', 'b', 'c'], ['a', 'b', 'c']],
  ['SINTERSTORE a b c d', false, ['a', 'b', 'c', 'd'], ['a']],
  ['ZUNIONSTORE a 2 b c', false, ['a', 'b', 'c'], ['a']],
  ['RENAME a b', false, ['a', 'b'], ['a', 'b']],
  ['COPY a b', false, ['a', 'b'], ['b']],
  ['XREADGROUP GROUP g c STREAMS a b > >', false, ['a', 'b'], ['a', 'b']],
  ['EVAL_RO return 1 a b', false, ['a'], []],
  ['DBSIZE', false, [], []],
  ['PING a', false, [], []],
])('%s: cacheable is %s, it declares %j and writes %j', (text, cacheable, declared, written) => {
  const command = queued(text)
  expect([isCacheable(command), declaredKeys(command), writtenKeys(nodeOf(), command)]).toEqual([
    cacheable,
    declared,
    written,
  ])
})

test('keys have the prefix of their database, and COPY and MOVE also write in their target', () => {
  expect(declaredKeys(queued('GET a', 3))).toEqual([inDatabase(3, 'a')])
  expect(writtenKeys(nodeOf(), queued('MOVE a 0', 3))).toEqual([inDatabase(3, 'a'), 'a'])
  expect(writtenKeys(nodeOf(), queued('COPY a b DB 2'))).toEqual(['b', inDatabase(2, 'b')])
})

test('a key that is too long for the target of MOVE counts only in its source', () => {
  const key = 'k'.repeat(65_535)
  expect(writtenKeys(nodeOf(), queued(`MOVE ${key} 1`))).toEqual([key])
})

test('keys have one character for each byte, and outlive the buffer of the arguments', () => {
  const command = queued('GET ab')
  command.args.view(1).set([0xc3, 0xa9])
  const keys = declaredKeys(command)
  command.args.bytes.fill(0)
  expect(keys).toEqual(['\xc3\xa9'])
})

test.each([
  ['return 1', 'none'],
  ['redis.call(\'set\', ARGV[1], 1) redis.pcall ( "DEL" , KEYS[1])', 'none'],
  ["local called = redis.call('time')", 'none'],
  ["redis.call('set', KEYS[1], 1) return redis.pcall('GET', KEYS[1])", 'declared'],
  ["return redis.call('get', ARGV[1])", 'any'],
  ["redis.call('select', 1) return redis.call('get', KEYS[1])", 'any'],
  ["return redis.call('object', 'encoding', 'a')", 'any'],
  ['return redis.call(ARGV[1], KEYS[1])', 'any'],
  ["return redis.call('set' .. ARGV[1], KEYS[1])", 'any'],
  ["local run = redis.call return run('get', 'a')", 'any'],
])('the script %j reads %s keys, whether or not it is cached', (source, expected) => {
  const node = nodeOf()
  const reads = (name: string, script: string) => scriptReads(node, unrestricted, queued([name, script, '1', 'a']))
  expect([reads('EVAL', source), reads('EVALSHA', sha1Of(source))]).toEqual([expected, 'any'])
  node.scripts.cache.add(scriptOf(source), true)
  expect([reads('EVAL', source), reads('EVALSHA', sha1Of(source))]).toEqual([expected, expected])
})

test('a cached script reads nothing for a user who may not run its reads, but still reads for others', () => {
  const source = "redis.call('set', KEYS[1], 1) return redis.call('get', KEYS[1])"
  const node = nodeOf()
  node.scripts.cache.add(scriptOf(source), true)
  const users = [allowedOnly('set'), allowedOnly('get'), unrestricted, allowedOnly('set')]
  const reads = users.map((user) => scriptReads(node, user, queued(['EVAL', source, '1', 'a'])))
  expect(reads).toEqual(['none', 'declared', 'declared', 'none'])
})

test.each([
  ["return redis.call('get', KEYS[1])", []],
  ["redis.call('get', KEYS[1]) redis.pcall('SET', KEYS[1], 1)", ['a']],
  ['return redis.call(ARGV[1], KEYS[1])', ['a']],
  ["return redis.call('xgroup', 'destroy', KEYS[1], 'g')", ['a']],
])('the script %j may write %j, and an unknown one all its declared keys', (source, expected) => {
  const writes = (name: string, script: string) => writtenKeys(nodeOf(), queued([name, script, '1', 'a']))
  expect([writes('EVAL', source), writes('EVALSHA', sha1Of(source))]).toEqual([expected, ['a']])
})
