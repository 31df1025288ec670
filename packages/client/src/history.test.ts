import { encodeHistoryPage } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import type { ClusterMap } from './cluster-map.js'
import { errorOf } from './errors.js'
import { HistoryRequests } from './history.js'
import { type Argument, ErrorReply } from './resp.js'

const page = { id: 'ab'.repeat(16), changes: [], end: { time: 5, order: 0 }, latest: 5, isNewest: true }

function historyWith(request: (name: string, ...args: Argument[]) => Promise<unknown>) {
  const map = { refreshIfDue() {}, leaderOf: () => ({ open: () => ({ request, close() {} }) }) }
  return new HistoryRequests(map as unknown as ClusterMap).with({})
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

test('a node of release 0.6.0 that omits a nested bucket is asked again for it', async () => {
  const all = { ...page, latest: 6 }
  const history = historyWith(async (_, ...args) =>
    args.at(-1) === 'AUTO'
      ? [Buffer.from(encodeHistoryPage(page)), 0, Buffer.from('a:')]
      : Buffer.from(encodeHistoryPage(all)),
  )
  expect(await history.read({ since: 1, database: 0 })).toEqual({ ...all, hasMultiMaster: true })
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

/** Returns the history of fake nodes, on which each command waits until the test answers it. */
function historyWithConnections() {
  type Sent = { name: string; resolve(reply: unknown): void; reject(error: unknown): void }
  const sent: Sent[] = []
  let opened = 0
  function open() {
    const number = ++opened
    const connection = {
      error: undefined as unknown,
      request: (...args: Argument[]) =>
        new Promise((resolve, reject) =>
          sent.push({ name: `${number}: ${args.slice(2).join(' ').replace(/ +0/, '')}`, resolve, reject }),
        ),
      close(error: unknown) {
        connection.error ??= error
        for (const { name, reject } of sent) if (name.startsWith(`${number}:`)) reject(error)
      },
    }
    return connection
  }
  const map = { refreshIfDue() {}, leaderOf: () => ({ open }) }
  const requests = new HistoryRequests(map as unknown as ClusterMap)
  const read = (since: string, signal?: AbortSignal) =>
    requests
      .with({ timeoutMs: 600_000 })
      .read({ since, signal })
      .catch((error) => error.code ?? error)
  const waiting = ['a', 'b', 'c', 'd'].map((since) => read(since))
  const next = (name: string) => vi.waitUntil(() => sent.findLast((each) => each.name === name), { timeout: 30_000 })
  return { requests, sent, read, waiting, next }
}

const encoded = Buffer.from(encodeHistoryPage(page))

test('after four reads, further ones share a connection, and each gets its own reply', async () => {
  const { requests, sent, read, waiting, next } = historyWithConnections()
  const stop = new AbortController()
  const reads = [read('e'), read('f'), read('g', stop.signal), read('h')]
  for (const [i, since] of [...'efgh'].entries()) (await next(`5: ${since} DEFER`)).resolve(10 + i)
  stop.abort('stopped')
  const poll = await next('5: DEFERRED')
  poll.resolve([
    [11, new ErrorReply('ERR CASKADE_HISTORY_OFF off')],
    [12, encoded],
    [10, encoded],
  ])
  expect(await Promise.all(reads.slice(0, 3))).toEqual([page, 'CASKADE_HISTORY_OFF', 'stopped'])
  expect(sent.map(({ name }) => name).join()).toBe(
    '1: a,2: b,3: c,4: d,5: e DEFER,5: f DEFER,5: g DEFER,5: h DEFER,5: DEFERRED,5: DEFERRED',
  )
  requests.close()
  expect(await Promise.all([...waiting, reads[3]])).toEqual(Array(5).fill('CASKADE_CLOSED'))
})

test('shared reads move to a new connection if their node is unavailable, and to their own if it is too old', async () => {
  const { requests, sent, read, next } = historyWithConnections()
  const reads = [read('e'), read('f')]
  ;(await next('5: e DEFER')).resolve(1)
  ;(await next('5: f DEFER')).resolve(2)
  ;(await next('5: DEFERRED')).resolve([[1, new ErrorReply('TRYAGAIN no leader')]])
  await next('6: e DEFER')
  ;(await next('6: f DEFER')).reject(errorOf(new ErrorReply('ERR syntax error, expected CASKADE.HISTORY STATUS')))
  const own = await vi.waitUntil(
    () => sent.filter(({ name }) => /^[78]: [ef]$/.test(name)).length === 2 && sent.slice(-2),
    { timeout: 30_000 },
  )
  for (const { resolve } of own) resolve(encoded)
  expect(await Promise.all(reads)).toEqual([page, page])
  requests.close()
})
