import { execFile } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { beyondCi, ciCases } from '@caskade/engine/testing'
import { encodeCommand, freePorts, RespClient } from '@caskade/loadgen/testing'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { pollOptions } from './machines.js'

// Real processes, because a killed one leaves its logs as they are. Damaged tables: apps/server/src/admin/scrub.

// Many keys in each partition: the last entry of a partition is applied again anyway.
const keys = Array.from({ length: 400 }, (_, i) => `{${i % 20}}key:${i}`)
const bucketKeys = keys.map((key) => `m:${key}`)
// The strong keys come last, so that their store has not synced them when the node is killed.
const allKeys = [...bucketKeys, ...keys]

async function threeNodes() {
  const root = new TemporaryDirectory()
  const ports = await freePorts(9)
  const all = [0, 3, 6].map((at) => `127.0.0.1:${ports[at]}`).join(',')
  const nodes: ServerProcess[] = []
  let logs = ''
  const directoryOf = (number: number) => join(root.path, `${number}`)
  const start = async (number: number) => {
    const [peer, respPort, httpPort] = ports.slice(3 * number - 3) as [number, number, number]
    const args = ['--peer-port', `${peer}`, '--join', all, '--machine', `m${number}`, '--request-timeout-ms', '60000']
    const env = { CASKADE_TEST_PARTITIONS: '16', CASKADE_LOG_LEVEL: 'warn' }
    logs += nodes[number]?.output ?? ''
    nodes[number] = await ServerProcess.spawn({
      directory: directoryOf(number),
      respPort,
      httpPort,
      args,
      env,
      readyTimeoutMs: 90_000,
    })
    await nodes[number].ready()
  }
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.signal('SIGKILL')))
    root[Symbol.dispose]()
  })
  const urlOf = (number: number) => `http://127.0.0.1:${nodes[number]!.httpPort}`
  const send = async (number: number, commands: string[][]) => {
    const client = await RespClient.connect(nodes[number]!.respPort)
    client.send(Buffer.concat(commands.map(encodeCommand)))
    return client.replies(commands.length).finally(() => client.close())
  }
  const cluster = {
    nodes,
    start,
    send,
    directoryOf,
    log: () => logs + nodes.map((node) => node.output).join(''),
    whole: () =>
      vi.waitFor(async () => {
        for (const number of [1, 2, 3]) {
          const report = (await (await fetch(`${urlOf(number)}/api/v1/cluster`)).json()) as {
            nodes: { leads: number }[]
          }
          expect(report).toMatchObject({ withoutLeader: 0, withFewerCopies: 0, spareNodes: 1 })
          expect(Math.min(...report.nodes.map(({ leads }) => leads))).toBeGreaterThan(3)
        }
      }, pollOptions),
    async write(value: string) {
      const replies = await send(
        1,
        allKeys.map((key) => ['SET', key, `${value} of ${key};`]),
      )
      expect(new Set(replies)).toEqual(new Set(['+OK\r\n']))
    },
    /** The keys that do not have this value. */
    async without(value: string, number = 1) {
      const replies = await send(
        number,
        allKeys.map((key) => ['GET', key]),
      )
      return allKeys.filter((key, i) => !replies[i]!.includes(`${value} of ${key};`))
    },
    check: () =>
      new Promise<{ code: unknown; out: string }>((resolve) =>
        execFile(process.execPath, [caskadePath, 'check', '--cluster', '--url', urlOf(1)], (error, out) =>
          resolve({ code: error?.code ?? 0, out }),
        ),
      ),
  }
  await Promise.all([1, 2, 3].map(start))
  await cluster.whole()
  const body = JSON.stringify({ kind: 'multi-master' })
  const headers = { 'content-type': 'application/json' }
  await vi.waitFor(async () => {
    const answer = await fetch(`${urlOf(1)}/api/v1/buckets/m:`, { method: 'PUT', headers, body })
    expect(await answer.json()).toMatchObject({ state: 'active' })
  }, pollOptions)
  return cluster
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at]! ^= 1
  writeFileSync(path, bytes)
}

test('a node that is killed, and has a damaged log or manifest then, heals', { timeout: 400_000 }, async () => {
  const cluster = await threeNodes()
  const filesIn = (folder: string) => {
    const directory = join(cluster.directoryOf(2), folder)
    return readdirSync(directory).map((name) => join(directory, name))
  }
  const locationOf = (folder: string, text: string) => {
    const path = filesIn(folder).find((each) => each.endsWith('.log') && readFileSync(each).includes(text))!
    return [path, readFileSync(path).indexOf(text)] as const
  }
  const manifestOf = (folder: string) => filesIn(folder).findLast((path) => path.includes('MANIFEST'))!
  const journal = 'cluster/journal'
  const harms: [event: string | undefined, harm: (text: string) => void][] = [
    ['store-behind', (text) => flip(...locationOf('.', text))],
    ['journal-damaged', (text) => flip(...locationOf(journal, text))],
    [undefined, () => {}],
    ['store-damaged', () => flip(manifestOf('.'), 30)],
    ['journal-damaged', (text) => truncateSync(...locationOf(journal, text))],
    ['journal-damaged', () => flip(manifestOf(journal), 30)],
    // If the node has synced its own state after this write, it rejoins as a new member.
    ['(store|state)-damaged', (text) => flip(...locationOf('cluster/node', text.replace('{', 'm:{')))],
  ]
  for (const [round, [event, harm]] of ciCases(harms, 0, 1, -1).entries()) {
    const value = `value ${round}`
    await cluster.write(value)
    // Node 2 has applied the writes, and synced its journal.
    for (const key of [keys[100], keys.at(-1)])
      await vi.waitFor(() => locationOf('.', `${value} of ${key};`), pollOptions)
    await vi.waitFor(() => locationOf('cluster/node', `${value} of ${bucketKeys.at(-1)};`), pollOptions)
    // The journal notes how far the store is only with its next record.
    await cluster.send(1, [['SET', 'later', `after ${value};`]])
    await vi.waitFor(() => locationOf('.', `after ${value};`), pollOptions)
    await cluster.send(2, [['WAITAOF', '1', '0', '60000']])
    await cluster.nodes[2]!.signal('SIGKILL')
    harm(`${value} of ${keys[100]};`)
    await cluster.start(2)
    await cluster.whole()
    expect(await cluster.without(value, 2), `round ${round}`).toEqual([])
    const events = new Set(cluster.nodes[2]!.output.match(/(store|journal|state)-(behind|damaged)/g))
    expect([...events], `round ${round}`).toEqual(event === undefined ? [] : [expect.stringMatching(event)])
    expect(await cluster.check(), `round ${round}`).toMatchObject({ code: 0 })
  }
  expect(cluster.log()).not.toContain('writes-may-be-lost')
})

test.each(ciCases(['running', 'stopped', 'stopped with its peer'], 0))(
  'a node that starts from an old copy, taken while it was %s, loses no write in silence',
  { timeout: 300_000 },
  async (state) => {
    const cluster = await threeNodes()
    const { nodes, directoryOf } = cluster
    const isUnnoticed = state === 'stopped with its peer'
    await cluster.write('old')
    if (state === 'running') process.kill(nodes[2]!.pid, 'SIGSTOP')
    else await nodes[2]!.signal('SIGTERM')
    if (isUnnoticed) await nodes[3]!.signal('SIGTERM')
    cpSync(directoryOf(2), directoryOf(0), { recursive: true })
    if (state === 'running') process.kill(nodes[2]!.pid, 'SIGCONT')
    else await cluster.start(2)
    if (!isUnnoticed) {
      await cluster.whole()
      await nodes[3]!.signal('SIGTERM')
    }
    await cluster.write('new')
    await Promise.all([1, 2].map((number) => nodes[number]!.signal('SIGKILL')))
    rmSync(directoryOf(2), { recursive: true })
    renameSync(directoryOf(0), directoryOf(2))
    await Promise.all([3, 2].map(cluster.start))
    // Node 3 has never seen a later state of the copy, so the two go on without the new writes.
    if (isUnnoticed) await vi.waitFor(async () => expect(await cluster.without('old', 3)).toEqual([]), pollOptions)
    await cluster.start(1)
    if (isUnnoticed) {
      await nodes[2]!.ended
      expect(nodes[2]!.output).toContain('the data directory of this node is an old copy')
      await cluster.start(2)
    }
    await cluster.whole()
    if (isUnnoticed) await vi.waitFor(() => expect(cluster.log()).toContain('writes-may-be-lost'), pollOptions)
    else expect(await cluster.without('new')).toEqual([])
    // The copies become equal without a scrub.
    await cluster.whole()
    expect(await cluster.check()).toMatchObject({ code: 0 })
  },
)

if (beyondCi('strong-node.slow.test.ts: the time of a new leader is not ahead of the clocks'))
  test.each(['SIGTERM', 'SIGKILL'] as const)('no lock ends early when a leader gets %s', async (signal) => {
    const cluster = await threeNodes()
    const [ttlMs, early] = [700, [] as number[]]
    let [taken, isOver] = [0, false]
    const locks = Array.from({ length: 48 }, async (_, i) => {
      const client = await RespClient.connect(cluster.nodes[1]!.respPort)
      await delay((i * ttlMs) / 48)
      for (let heldSince: number | undefined; !isOver; await delay(30)) {
        const sentAt = Date.now()
        const reply = await client.call('SET', `lock:${i}`, 'mine', 'PX', `${ttlMs}`, 'NX')
        if (reply !== '+OK\r\n') continue
        if (heldSince !== undefined && Date.now() < heldSince + ttlMs - 1) early.push(heldSince + ttlMs - Date.now())
        heldSince = sentAt
        taken++
      }
      client.close()
    })
    const more = async () => {
      const wanted = taken + 2 * locks.length
      await vi.waitFor(() => expect(taken).toBeGreaterThan(wanted), pollOptions)
    }
    await more()
    await cluster.nodes[3]!.signal(signal)
    await more()
    isOver = true
    await Promise.all(locks)
    expect(early).toEqual([])
  })
