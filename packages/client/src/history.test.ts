import { encodeHistoryPage } from '@caskade/engine'
import { expect, test } from 'vitest'
import type { ClusterMap } from './cluster-map.js'
import { errorOf } from './errors.js'
import { HistoryRequests } from './history.js'
import { OmittedBuckets } from './omitted-buckets.js'
import { type Argument, ErrorReply } from './resp.js'

const page = { id: 'ab'.repeat(16), changes: [], end: { time: 5, order: 0 }, latest: 5, isNewest: true }

function historyWith(request: (name: string, ...args: Argument[]) => Promise<unknown>) {
  const map = { refreshIfDue() {}, leaderOf: () => ({ open: () => ({ request, close() {} }) }) }
  return new HistoryRequests(map as unknown as ClusterMap, new OmittedBuckets()).with({})
}

/** Returns the history of a node that replies to the form with MULTIMASTER with an error, and its received commands. */
function historyOfNode(refusal: string) {
  const commands: string[] = []
  const request = async (...args: Argument[]) => {
    commands.push(args.join(' '))
    if (args.length > 7) throw errorOf(new ErrorReply(refusal))
    return Buffer.from(encodeHistoryPage(page))
  }
  return { commands, history: historyWith(request) }
}

test('a node of release 0.4.0 is asked again without multi-master changes, except for a change stream', async () => {
  const { commands, history } = historyOfNode("ERR wrong number of arguments for 'caskade.history|read' command")
  expect(await history.read({ since: 1, multiMaster: true })).toEqual(page)
  expect(await history.read({ since: 2, database: 0 })).toEqual(page)
  expect(await history.read({ since: 3, database: 0, multiMaster: false })).toEqual(page)
  expect(commands.map((command) => command.replace('CASKADE.HISTORY READ ', ''))).toEqual([
    '1    0 MULTIMASTER',
    '1    0',
    '2  0  0 AUTO',
    '2  0  0',
    '3  0  0',
  ])
  await expect(history.read({ database: 0, multiMaster: true })).rejects.toMatchObject({
    code: 'CASKADE_UPGRADE_NEEDED',
  })
})

test('other errors do not make the client go on without multi-master changes', async () => {
  const { history } = historyOfNode('NOPERM no permissions to access a key')
  await expect(history.read({ multiMaster: true })).rejects.toMatchObject({ code: 'CASKADE_FORBIDDEN' })
})

test.each([
  ['takes a prefix', undefined, ['STATUS a:']],
  ['runs release 0.5.0', "ERR wrong number of arguments for 'caskade.history|status' command", ['STATUS a:', 'STATUS']],
  ['refuses the user', 'NOPERM no permissions to run the command', ['STATUS a:']],
])('status() with a prefix, at a node that %s', async (_, refusal, expected) => {
  const commands: string[] = []
  const request = async (__: string, ...args: Argument[]) => {
    commands.push(args.join(' '))
    if (refusal !== undefined && args.length > 1) throw errorOf(new ErrorReply(refusal))
    return '{"isOn":false}'
  }
  const status = await historyWith(request)
    .status(Buffer.from('a:'))
    .catch(({ code }) => code)
  expect([status, commands]).toEqual([refusal?.startsWith('NOPERM') ? 'CASKADE_FORBIDDEN' : { isOn: false }, expected])
})
