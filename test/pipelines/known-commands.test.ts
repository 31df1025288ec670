import { expect, test } from 'vitest'
import { KeyModel } from './key-model.js'
import { del, get, incr, mget, set, ttl } from './known-commands.js'

const ok = '+OK\r\n'
const absent = '$-1\r\n'
const bulk = (value: string) => `$${value.length}\r\n${value}\r\n`

function keyWith(value: string, isStrong: boolean): KeyModel {
  const model = new KeyModel('key', isStrong)
  expect(set(model, value).accepts(ok)).toBe(true)
  return model
}

/** The verdicts on consecutive GETs. */
const verdicts = (model: KeyModel, ...replies: string[]) => replies.map((reply) => get(model).accepts(reply))

test.each([true, false])('a GET accepts only the last acknowledged value (strong: %s)', (isStrong) => {
  const model = keyWith('a', isStrong)
  expect(set(model, 'b', 'GET').accepts(bulk('a'))).toBe(true)
  expect(verdicts(model, bulk('a'), absent, ok, bulk('b'))).toEqual([false, false, false, true])
  expect([':0\r\n', ':1\r\n', ':1\r\n'].map((reply) => del(model).accepts(reply))).toEqual([false, true, false])
  expect(verdicts(model, bulk('b'), absent)).toEqual([false, true])
})

test('an uncertain write of a strong key may take effect after later writes, but only once', () => {
  const model = keyWith('a', true)
  set(model, 'late').uncertain!()
  set(model, 'b').accepts(ok)
  expect(verdicts(model, bulk('a'), bulk('b'), bulk('late'), bulk('b'))).toEqual([false, true, true, false])
  set(model, 'c').accepts(ok)
  expect(verdicts(model, bulk('late'), bulk('c'))).toEqual([false, true])
})

test('reads of a multi-master key may alternate between its value and an uncertain write', () => {
  const model = keyWith('a', false)
  del(model).uncertain!()
  expect(verdicts(model, absent, bulk('a'), absent, bulk('b'))).toEqual([true, true, true, false])
})

test('TTL accepts an expiry only after SET with EX', () => {
  const model = keyWith('a', true)
  const accepted = () => [':-2\r\n', ':-1\r\n', ':86399\r\n'].filter((reply) => ttl(model).accepts(reply))
  expect(accepted()).toEqual([':-1\r\n'])
  set(model, 'b', 'EX').accepts(ok)
  expect(accepted()).toEqual([':86399\r\n'])
})

test('MGET accepts only all values in the order of their keys', () => {
  const command = mget([keyWith('a', true), new KeyModel('other', false)])
  const replies = [`*2\r\n${absent}${bulk('a')}`, `*1\r\n${bulk('a')}`, `*2\r\n${bulk('a')}${absent}`]
  expect(replies.map(command.accepts)).toEqual([false, false, true])
})

test('INCR may skip one count for each uncertain INCR, and never repeats one', () => {
  const command = incr('count')
  const accepts = (count: number) => command.accepts(`:${count}\r\n`)
  expect([2, 1, 1].map(accepts)).toEqual([false, true, false])
  command.uncertain!()
  expect([2, 5, 4, 6, 5].map(accepts)).toEqual([true, false, true, false, true])
})
