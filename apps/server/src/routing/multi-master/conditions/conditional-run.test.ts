import { expect, test } from 'vitest'
import { encodeReplies } from '../../../keyspace/forwarded-command-format.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { Deadline } from '../../request/request-timeouts.js'
import type { OrderedRun } from '../ordered-run.js'
import { ConditionalRun } from './conditional-run.js'
import { type ConditionalWrite, decodePipeline, isPipeline } from './conditional-write-format.js'

const nameOf = (command: Uint8Array) => Buffer.from(command).toString().trim()
const deadline = { atMs: 1000, refuses: () => false } as unknown as Deadline

interface Command {
  readonly name: string
  readonly key?: string
  readonly bytes?: number
  readonly usesVersions?: boolean
  readonly hasOtherRunner?: boolean
}

/**
 * Chains the commands like a connection, and returns the requests and the replies in their order. `outcomes` has the
 * number of commands that each request runs, or its error code. By default it runs all.
 */
async function stepsOf(commands: (string | Command)[], outcomes: (number | string)[] = []) {
  const steps: string[] = []
  const run = async ({ command }: ConditionalWrite) => {
    const sent = isPipeline(command) ? decodePipeline(command).map((each) => each.command) : undefined
    steps.push(sent === undefined ? `alone ${nameOf(command)}` : `send ${sent.map(nameOf).join('')}`)
    const outcome = outcomes.shift()
    if (typeof outcome === 'string') throw new RequestError(`CASKADE_${outcome}` as never, outcome)
    return { reply: sent === undefined ? command : encodeReplies(sent.slice(0, outcome)), written: undefined }
  }
  const runners = [0, 1].map(() => ({ run }))
  let last: OrderedRun | undefined
  for (const each of commands) {
    const {
      name,
      key = 'k',
      bytes = 1,
      usesVersions,
      hasOtherRunner,
    } = typeof each === 'string' ? ({ name: each } as Command) : each
    const request = {
      command: Buffer.from(name.padEnd(bytes)),
      modifies: false,
      w: 0,
      usesVersions,
      replied: ({ reply }: { reply: Uint8Array }) => steps.push(`${name}: ${nameOf(reply)}`),
      failed: (error: unknown) => steps.push(`${name}: ${(error as Error).message}`),
    }
    const next = new ConditionalRun(
      { runner: runners[hasOtherRunner ? 1 : 0]!, key: Buffer.from(key), request },
      deadline,
    )
    next.startAfter(last)
    last = next
  }
  await new Promise((resolve) => {
    last!.next = { start: resolve } as never
  })
  return steps.join(', ')
}

test('the commands that have arrived together are one request, and those that have not run are sent again', async () => {
  expect(await stepsOf(['a', 'b', 'c'])).toBe('send abc, a: a, b: b, c: c')
  expect(await stepsOf(['a', 'b', 'c'], [2])).toBe('send abc, a: a, b: b, send c, c: c')
})

test.each([
  [{ usesVersions: true }, 'alone b'],
  [{ key: 'same hash' }, 'send b'],
  [{ hasOtherRunner: true }, 'send b'],
])('a command with %j is sent by itself, in its order', async (fields, step) => {
  expect(await stepsOf(['a', { name: 'b', ...fields }, 'c'])).toBe(`send a, a: a, ${step}, b: b, send c, c: c`)
})

test('a request has at most 256 KiB of commands behind the first', async () => {
  const commands = [{ name: 'a', bytes: 1 << 20 }, { name: 'b', bytes: (256 << 10) - 1 }, 'c', 'd']
  expect(await stepsOf(commands)).toBe('send abc, a: a, b: b, c: c, send d, d: d')
})

test.each(['UNCERTAIN', 'INTERNAL'])('after %s, no command of the request is sent again', async (code) => {
  expect(await stepsOf(['a', 'b'], [code])).toBe(`send ab, a: ${code}, b: ${code}`)
})

test.each(['UNAVAILABLE', 'BAD_REQUEST'])('the refusal %s concerns only the first command', async (code) => {
  expect(await stepsOf(['a', 'b'], [code])).toBe(`send ab, a: ${code}, send b, b: b`)
})
