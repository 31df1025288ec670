import { encodeHistoryPage } from '@caskade/engine'
import { expect, test } from 'vitest'
import type { ClusterMap } from './cluster-map.js'
import { errorOf } from './errors.js'
import { HistoryRequests } from './history.js'
import { type Argument, ErrorReply } from './resp.js'

const page = { id: 'ab'.repeat(16), changes: [], end: { time: 5, order: 0 }, latest: 5, isNewest: true }

/** Returns the history of a node that replies to the form with MULTIMASTER with an error, and its received commands. */
function historyOfNode(refusal: string) {
  const commands: string[] = []
  const request = async (...args: Argument[]) => {
    commands.push(args.join(' '))
    if (args.length > 7) throw errorOf(new ErrorReply(refusal))
    return Buffer.from(encodeHistoryPage(page))
  }
  const map = { refreshIfDue() {}, leaderOf: () => ({ open: () => ({ request, close() {} }) }) }
  return { commands, history: new HistoryRequests(map as unknown as ClusterMap).with({}) }
}

test('a node of release 0.4.0 is asked again without multi-master changes, except for a change stream', async () => {
  const { commands, history } = historyOfNode("ERR wrong number of arguments for 'caskade.history|read' command")
  expect(await history.read({ since: 1, multiMaster: true })).toEqual(page)
  expect(await history.read({ since: 2, database: 0 })).toEqual(page)
  expect(commands.map((command) => command.replace('CASKADE.HISTORY READ ', ''))).toEqual([
    '1    0 MULTIMASTER',
    '1    0',
    '2  0  0',
  ])
  await expect(history.read({ database: 0, multiMaster: true })).rejects.toMatchObject({
    code: 'CASKADE_UPGRADE_NEEDED',
  })
})

test('other errors do not make the client go on without multi-master changes', async () => {
  const { history } = historyOfNode('NOPERM no permissions to access a key')
  await expect(history.read({ multiMaster: true })).rejects.toMatchObject({ code: 'CASKADE_FORBIDDEN' })
})
