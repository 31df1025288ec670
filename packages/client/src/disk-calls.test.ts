import { expect, test } from 'vitest'
import { compactNodes } from './disk-calls.js'
import { errorOf } from './errors.js'
import { type Argument, ErrorReply, type Reply } from './resp.js'

/** Returns a `send` that expects exactly these commands. A string is an error reply, and anything else is JSON. */
function scripted(...steps: [command: string, reply: string | object][]) {
  const send = async (args: readonly Argument[]): Promise<Reply> => {
    const [command, reply] = steps.shift()!
    expect(args.join(' ')).toBe(`CASKADE.${command}`)
    if (typeof reply === 'string') throw errorOf(new ErrorReply(reply))
    return Buffer.from(JSON.stringify(reply))
  }
  return { send, steps }
}

const none = 'ERR CASKADE_NOT_FOUND node 1 has not started a compaction since its last restart'

test.each<[string, string | object, string, string]>([
  ['restarts', none, 'UNAVAILABLE', 'the node restarted during its compaction'],
  ['is removed', 'ERR CASKADE_BAD_REQUEST there is no node 1', 'BAD_REQUEST', 'there is no node 1'],
  ['fails without a code', { state: 'failed', failure: 'why' }, 'IO', 'why'],
  [
    'stops',
    { state: 'failed', failure: 'why', failureCode: 'CASKADE_ABORTED' },
    'UNAVAILABLE',
    'the compaction has stopped: why',
  ],
])('compactNodes reports a node that %s, after it has compacted the next one', async (_name, last, code, reason) => {
  const { send, steps } = scripted(
    ['COMPACT NODES', [1, 3]],
    ['COMPACT STATUS 1', none],
    ['COMPACT START 1', { state: 'running' }],
    ['COMPACT STATUS 1', last],
    ['COMPACT STATUS 3', { state: 'failed', failure: 'an earlier compaction' }],
    ['COMPACT START 3', { state: 'running' }],
    ['COMPACT STATUS 3', { state: 'done' }],
  )
  const message = `node 1 could not be compacted: ${reason}`
  await expect(compactNodes(send)).rejects.toMatchObject({ code: `CASKADE_${code}`, message })
  expect(steps).toEqual([])
})
