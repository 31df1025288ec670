import { encodeHistoryPage } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import type { ClusterMap } from './cluster-map.js'
import { HistoryRequests } from './history.js'
import { type Argument, ErrorReply } from './resp.js'

const page = { id: 'ab'.repeat(16), changes: [], end: { time: 5, order: 0 }, latest: 5, isNewest: true }

function historyWith(request: (name: string, ...args: Argument[]) => Promise<unknown>) {
  const map = { refreshIfDue() {}, leaderOf: () => ({ open: () => ({ request, close() {} }) }) }
  return new HistoryRequests(map as unknown as ClusterMap).with({})
}

test('a read names its multi-master mode, and a status its prefix', async () => {
  const commands: string[] = []
  const history = historyWith(async (_, ...args) => {
    commands.push(args.join(' '))
    return args[0] === 'STATUS' ? '{"isOn":false}' : Buffer.from(encodeHistoryPage(page))
  })
  expect(await history.read({ since: 1, multiMaster: true })).toEqual(page)
  expect(await history.read({ since: 2, database: 0 })).toEqual(page)
  expect(await history.read({ since: 3, database: 0, multiMaster: false })).toEqual(page)
  for (const prefix of ['a:', '']) expect(await history.status(Buffer.from(prefix))).toEqual({ isOn: false })
  expect(commands).toEqual(['READ 1    0 MULTIMASTER', 'READ 2  0  0 AUTO', 'READ 3  0  0', 'STATUS a:', 'STATUS'])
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

test('shared reads move to a new connection if their node is unavailable', async () => {
  const { requests, read, next } = historyWithConnections()
  const reads = [read('e'), read('f')]
  ;(await next('5: e DEFER')).resolve(1)
  ;(await next('5: f DEFER')).resolve(2)
  ;(await next('5: DEFERRED')).resolve([[1, new ErrorReply('TRYAGAIN no leader')]])
  ;(await next('6: e DEFER')).resolve(1)
  ;(await next('6: f DEFER')).resolve(2)
  ;(await next('6: DEFERRED')).resolve([1, 2].map((id) => [id, encoded]))
  expect(await Promise.all(reads)).toEqual([page, page])
  requests.close()
})
