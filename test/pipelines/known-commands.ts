/* Redis commands that check their replies against the models of their keys. Replies are raw RESP2. */
import { stringsIn } from '@caskade/loadgen/testing'
import type { KeyModel, Stored } from './key-model.js'

export interface KnownCommand {
  readonly args: readonly string[]
  /** Returns whether a reply that is no error is right, and updates the model. Replies must come in command order. */
  accepts(reply: string): boolean
  /** Records that the command may take effect at any later time. Only writes have it. */
  uncertain?(): void
  /** Describes the model, for the message of a failure. */
  expected(): string
}

const bulkOf = (value: string | null | undefined) =>
  typeof value === 'string' ? `$${value.length}\r\n${value}\r\n` : '$-1\r\n'

const statesOf = (model: KeyModel): string =>
  model.possible.map((stored) => (stored ? stored.value.slice(0, 20) : 'absent')).join(' or ')

function read(name: string, model: KeyModel, isReply: (reply: string, stored: Stored) => boolean): KnownCommand {
  return {
    args: [name, model.key],
    accepts: (reply) => model.read((stored) => isReply(reply, stored)),
    expected: () => statesOf(model),
  }
}

export const get = (model: KeyModel): KnownCommand =>
  read('GET', model, (reply, stored) => reply === bulkOf(stored?.value))

export const ttl = (model: KeyModel): KnownCommand =>
  read('TTL', model, (reply, stored) =>
    stored?.expires ? /^:[1-9]\d*\r\n$/.test(reply) : reply === (stored ? ':-1\r\n' : ':-2\r\n'),
  )

export function mget(models: readonly KeyModel[]): KnownCommand {
  return {
    args: ['MGET', ...models.map(({ key }) => key)],
    accepts(reply) {
      const values = stringsIn(reply)
      return (
        values.length === models.length &&
        reply === `*${models.length}\r\n${values.map(bulkOf).join('')}` &&
        models.every((model, i) => model.read((stored) => (stored?.value ?? null) === values[i]))
      )
    },
    expected: () => models.map(statesOf).join(', '),
  }
}

/** The expiry of `EX` is a day, so no key expires during a test. `value` must be unique. */
export function set(model: KeyModel, value: string, option?: 'EX' | 'GET'): KnownCommand {
  const stored = { value, expires: option === 'EX' }
  return {
    args: ['SET', model.key, value, ...(option === 'EX' ? ['EX', '86400'] : option ? [option] : [])],
    accepts(reply) {
      const isRight = option === 'GET' ? get(model).accepts(reply) : reply === '+OK\r\n'
      if (isRight) model.acknowledged(stored)
      return isRight
    },
    uncertain: () => model.uncertain(stored),
    expected: () => (option === 'GET' ? statesOf(model) : 'OK'),
  }
}

export function del(model: KeyModel): KnownCommand {
  return {
    args: ['DEL', model.key],
    accepts(reply) {
      const isRight = model.read((stored) => reply === (stored ? ':1\r\n' : ':0\r\n'))
      // A DEL that finds nothing writes nothing.
      if (isRight && reply === ':1\r\n') model.acknowledged(undefined)
      return isRight
    },
    uncertain: () => model.uncertain(undefined),
    expected: () => statesOf(model),
  }
}

/** Returns an INCR that may be sent any number of times. It shows a write that has run twice, unlike a SET. */
export function incr(key: string): KnownCommand {
  let least = 1
  let most = 1
  return {
    args: ['INCR', key],
    accepts(reply) {
      const count = Number(/^:(\d+)\r\n$/.exec(reply)?.[1])
      if (!(count >= least && count <= most)) return false
      least = count + 1
      most++
      return true
    },
    uncertain: () => void most++,
    expected: () => `${least} to ${most}`,
  }
}

export const echo = (text: string): KnownCommand => ({
  args: ['ECHO', text],
  accepts: (reply) => reply === bulkOf(text),
  expected: () => text,
})
