import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { highestProtocol, waitingMends } from '@caskade/cluster/internal'
import { freePorts, RespClient } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { builtRelease, releases, whyNotBuildable } from '../support/released-program.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { makeCertificates } from '../tls/certificates.js'
import { repliesTo } from './leader-replies.js'
import { config, pollOptions } from './machines.js'
import { ReleaseNode } from './release-node.js'
import { followRunbook, type RunbookCluster, type } from './runbook-steps.js'
import { UsedFeatures } from './used-features.js'
import { Writer } from './writer.js'

const present = join(dirname(caskadePath), '../..')
const release = releases.at(-1)!.commit
const protocol = releases.at(-1)!.protocol!
const features = new UsedFeatures()
let old: string
let directory: TemporaryDirectory
let certificates: ReturnType<typeof makeCertificates>
let tlsPorts: number[]
const nodes: ReleaseNode[] = []
const at = (number: number) => nodes[number - 1]!

const cluster: RunbookCluster = {
  httpPortOf: (machine) => at(machine).ports.http,
  async remote(machine, command) {
    const node = at(machine)
    if (command === 'npm install --global git+file:///path/to/caskade#NEW') node.installed = present
    else if (command === 'npm install --global git+file:///path/to/caskade#OLD') node.installed = old
    else if (command === 'systemctl restart caskade') await node.stop().then(() => node.start())
    else throw new Error(`unknown command: ${command}`)
  },
}

/** The runbook omits the lists of features that wait for `finish`. */
function withWaitingFeatures(runbook: string): string {
  const list = waitingMends(protocol)
    .map(({ text }) => `- ${text}\n`)
    .join('')
  if (list === '') return runbook
  return runbook
    .replace(/^3 +… +\d+\n/m, (row) => `${row}\nWaiting for "caskade upgrade finish":\n${list}`)
    .replace(/^The cluster now uses .*\n/m, (line) => `${line}From now on:\n${list}`)
}

const follow = (section: string, machine = 2) =>
  followRunbook(cluster, 'rolling-upgrade', {
    section,
    adapt: (text) => withWaitingFeatures(text.replaceAll('10.0.0.2', `10.0.0.${machine}`)),
  })

const request = (number: number, path: string, method = 'GET', body?: object) =>
  fetch(`http://127.0.0.1:${at(number).ports.http}/api/v1/${path}`, {
    method,
    ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  })

/** Resolves when these nodes say that any one may end, and each leads its share. */
const complete = (numbers = [1, 2, 3]) =>
  vi.waitFor(async () => {
    for (const number of numbers) {
      const report = (await (await request(number, 'cluster')).json()) as { nodes: { leads: number }[] }
      expect(report, at(number).output).toMatchObject({ withoutLeader: 0, withFewerCopies: 0, spareNodes: 1 })
      for (const { leads } of report.nodes) expect(leads).toBeGreaterThan(config.partitions / 3 - 1)
    }
  }, pollOptions)

const writers: Writer[] = []
const carts: string[] = []

/** A client writes through this node during the work. No write fails, and all earlier ones are still there. */
async function underWrites(through: number, work: () => Promise<void>): Promise<void> {
  const writer = new Writer(at(through), `step ${writers.length}`)
  writers.push(writer)
  await writer.more(1)
  await work()
  await complete()
  await writer.more(1)
  await writer.stop()
  expect(writer.errors).toEqual([])
  // A transaction and a multi-master write through each node, which all others must understand.
  for (const number of [1, 2, 3]) {
    const key = `cart:${carts.length}`
    const operations = ['a', 'b', 'c'].map((name) => ({ type: 'put', key: `${name}:${key}`, value: key }))
    expect((await request(number, 'transactions', 'POST', { operations, token: key })).status).toBe(200)
    expect((await request(number, `kv/${key}?consistency=all`, 'PUT', { value: key })).status).toBe(200)
    carts.push(key)
  }
  for (const number of [1, 2, 3]) {
    for (const each of writers) expect(await each.lost(at(number))).toEqual([])
    const keys = carts.flatMap((key) => [key, `a:${key}`, `b:${key}`, `c:${key}`])
    const items = keys.map((key) => ({ value: key.slice(key.indexOf('cart:')) }))
    expect(await (await request(number, 'kv/batch', 'POST', { keys })).json()).toMatchObject({ items })
    const listed = (await (await request(number, 'kv?prefix=cart:&limit=1000')).json()) as { items: { key: string }[] }
    expect(listed.items.map(({ key }) => key).sort()).toEqual(carts.toSorted())
  }
  await features.use([1, 2, 3].map((number) => at(number).ports))
}

/** The digest of each file but `LOCK`, which only names the process that has it, and is taken before anything is read. */
const filesOf = (path: string) =>
  readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(path, name)).isFile() && !name.endsWith('LOCK'))
    .map(
      (name) =>
        `${name} ${createHash('sha256')
          .update(readFileSync(join(path, name)))
          .digest('hex')}`,
    )

/** The ports that node 2 names to a cluster client with TLS. */
async function announcedTlsPorts(): Promise<Set<number>> {
  const client = await RespClient.connect(tlsPorts[0]!, '127.0.0.1', 60_000, certificates.pems)
  const reply = await client.call('CLUSTER', 'NODES').finally(() => client.close())
  return new Set(Array.from(reply.matchAll(/:(\d+)@/g), ([, port]) => Number(port)))
}

const runOld = (...args: string[]) =>
  spawnSync(process.execPath, [join(old, 'dist/bin/caskade.js'), ...args], { encoding: 'utf8', timeout: 60_000 })

// The tests share one cluster, and run in this order.
// After a release with the same protocol, there is nothing to finish.
if (protocol < highestProtocol) {
  const obstacle = whyNotBuildable(release)
  const title = `from release ${release} to this program${obstacle ? ` (${obstacle})` : ''}`
  describe.skipIf(obstacle !== undefined)(title, () => {
    beforeAll(async () => {
      old = await builtRelease(release)
      directory = new TemporaryDirectory()
      const ports = await freePorts(14)
      certificates = makeCertificates(join(directory.path, 'tls'))
      tlsPorts = ports.slice(12)
      for (let i = 0; i < 4; i++) {
        const machine = `machine-${i + 1}`
        const own = { peer: ports[3 * i]!, resp: ports[3 * i + 1]!, http: ports[3 * i + 2]! }
        const first = i === 0 ? [] : [`127.0.0.1:${ports[0]}`]
        const settings = { ...config, machine, join: first, logLevel: 'info', requestTimeoutMs: 30_000 }
        const tls = (i === 1 || i === 2) && {
          tls: { ...certificates.files, respPort: 0, httpPort: 0, clusterClientPort: tlsPorts[i - 1] },
        }
        // A cluster with users needs a secret.
        const clusterSecret = { secrets: [certificates.secret], tls: 'required' as const }
        nodes.push(new ReleaseNode(old, join(directory.path, machine), own, { ...settings, ...tls, clusterSecret }))
      }
      for (const number of [1, 2, 3]) await at(number).start()
      await complete()
      expect((await request(1, 'buckets/cart:', 'PUT', { kind: 'multi-master' })).ok).toBe(true)
      await features.switchOn(at(1).ports)
      await underWrites(1, async () => {})
    }, 600_000)

    afterAll(async () => {
      await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
      for (const list of [nodes, writers, carts]) list.length = 0
      directory?.[Symbol.dispose]()
    })

    test('one node is upgraded, and finish names the others', () =>
      underWrites(1, async () => {
        await follow('Restart each node')
        await follow('See how far it is')
        const status = await type(cluster, 'caskade upgrade status --url http://10.0.0.2:7380')
        for (const { text } of waitingMends(protocol)) expect(status).toContain(text)
        expect(await type(cluster, 'caskade upgrade finish')).toContain('still runs an old release: restart it')
        expect(await type(cluster, 'caskade upgrade finish --url http://10.0.0.2:7380')).toMatch(
          /nothing was changed\. Nodes 1 \(.*\), 3 \(.*\) still run an old release/,
        )
      }))

    test('commands work at the leaders of both releases', async () => {
      expect(await repliesTo(at(2), 'PFADD KEY a')).toEqual([':1\r\n'])
      expect(await repliesTo(at(2), 'MULTI', 'PFADD KEY b', 'PFCOUNT KEY', 'EXEC')).toEqual(['*2\r\n:1\r\n:2\r\n'])
      expect(await repliesTo(at(2), 'MGET  absent:KEY')).toEqual(['*2\r\n$-1\r\n$-1\r\n'])
      expect(await repliesTo(at(2), 'MULTI', 'GET cart:KEY', 'EXEC')).toEqual(['*1\r\n$-1\r\n'])
      expect(await repliesTo(at(2), 'EVAL return(1) 1 cart:KEY')).toEqual([':1\r\n'])
      expect(await repliesTo(at(2), 'CASKADE.INDEX CREATE carts cart: total')).toContain(':1\r\n')
      await expect.poll(() => repliesTo(at(2), 'CASKADE.QUERY carts'), pollOptions).toEqual(['*1\r\n$0\r\n\r\n'])
      const waiting = 'XREADGROUP GROUP g c BLOCK 20 STREAMS s:KEY >'
      expect(await repliesTo(at(2), 'XGROUP CREATE s:KEY g $ MKSTREAM', waiting)).toEqual(['*-1\r\n'])
    })

    test('all nodes are upgraded', async () => {
      await underWrites(2, () => follow('Restart each node', 3))
      await underWrites(2, () => follow('Restart each node', 1))
    })

    test('finish needs a node that is down, and a node can still go back afterwards', () =>
      underWrites(1, async () => {
        await at(2).stop()
        expect(await type(cluster, 'caskade upgrade finish')).toMatch(
          /nothing was changed\. Node 2 \(.*\) does not answer/,
        )
        await at(2).start()
        await complete()
        await follow('Go back', 3)
        await complete()
        expect(await type(cluster, 'caskade upgrade finish')).toMatch(
          /nothing was changed\. Node 3 \(.*\) still runs an old/,
        )
      }))

    test('a node that was killed goes from one release to the other, and back', async () => {
      for (const installed of [present, old]) {
        await at(3).stop('SIGKILL')
        at(3).installed = installed
        await at(3).start()
        await complete()
        await underWrites(3, async () => {})
      }
    })

    test('the upgrade is finished, and finishing again does nothing', () =>
      underWrites(2, async () => {
        await follow('Restart each node', 3)
        expect(await announcedTlsPorts()).toEqual(new Set(tlsPorts))
        await follow('Finish')
        await expect.poll(announcedTlsPorts, pollOptions).toEqual(new Set(tlsPorts))
        expect(await type(cluster, 'caskade upgrade finish --url http://10.0.0.3:7380')).toBe(
          'The cluster uses protocol 12. There is nothing to do.',
        )
      }))

    test('the old program refuses the directory of a member, and changes no file', async () => {
      const { directory: data, ports } = at(3)
      await at(3).stop('SIGKILL')
      const before = filesOf(data)
      const flags = ['--resp-port', `${ports.resp}`, '--http-port', `${ports.http}`, '--peer-port', `${ports.peer}`]
      const stores = [data, join(data, 'cluster/node')]
      for (const args of [['server', '--data-dir', data, ...flags], ...stores.map((store) => ['repair', store])]) {
        const { status, stdout, stderr } = runOld(...args)
        expect([status, stdout + stderr]).toEqual([1, expect.stringContaining('format version 8')])
      }
      expect(filesOf(data)).toEqual(before)
      await at(3).start()
      await complete()
      await underWrites(3, async () => {})
    })

    test('an old node cannot join', async () => {
      const starting = at(4).start().catch(String)
      await vi.waitFor(() => expect(at(4).output).toMatch(/no protocol version in common/), pollOptions)
      await at(4).stop('SIGKILL')
      await starting
      expect(await (await request(1, 'cluster/upgrade')).json()).toMatchObject({ nodes: { length: 3 } })
    })
  })
}
