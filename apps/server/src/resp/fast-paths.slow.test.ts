import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import type { Node } from '../node.js'
import { InFlightScripts } from '../redis/execution/in-flight-scripts.js'
import { PipelineGroup } from '../redis/execution/pipeline-group.js'
import { Monitors } from '../redis/sessions/monitors.js'
import { type RespNode, Session } from '../redis/sessions/session.js'
import { QuorumRun } from '../routing/multi-master/quorum-run.js'
import { Partitions } from '../routing/strong/partitions.js'
import { StrongRoute } from '../routing/strong-route.js'
import { createTestCluster, type TestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { redisClient } from '../testing/redis-client.js'
import { testNode } from '../testing/test-node.js'
import { CommandBatch } from './command-batch.js'
import { StringRun } from './string-run.js'

/*
 * Runs each feature against each fast path. The table says which paths the feature forbids, and with or without fast
 * paths, everything that clients and the feature can see must be the same.
 */

let cluster: TestCluster

beforeAll(async () => {
  const config = { requestTimeoutMs: 60_000, clusterSecret: { secrets: ['a secret that only the nodes know'] } }
  cluster = await createTestCluster({ nodes: 3, partitions: 1, config })
  expect((await bucketClient(cluster.node(1)).create('lww:')).status).toBe(200)
  await cluster.ready()
})
afterAll(() => cluster.close())
afterEach(() => vi.restoreAllMocks())

type Place = 'standalone' | 'leader' | 'follower' | 'bucket'
type Client = Awaited<ReturnType<typeof redisClient>>

interface Path {
  readonly place: Place
  /** A pipeline that takes the path. */
  readonly commands: readonly string[]
  /** A method that the path calls, and its result if the path is taken. */
  readonly sign: readonly [object, string, ((result: unknown) => boolean)?]
}

const gets = ['GET a', 'GET absent', 'GET b']
const hashWrites = ['HSET h f 1', 'HSET h g 2', 'HGET h f']
const scripts = ["EVAL return(redis.call('hset',KEYS[1],'f',1)) 1 h", "EVAL return(redis.call('get',KEYS[1])) 1 a"]
const hasRun = (result: unknown) => result === 'ran'

const paths = {
  run: { place: 'standalone', commands: [...gets, 'SET b 2', 'GET a'], sign: [StringRun.prototype, 'run', Boolean] },
  group: { place: 'standalone', commands: hashWrites, sign: [PipelineGroup.prototype, 'account'] },
  leaderRun: { place: 'leader', commands: gets, sign: [StringRun.prototype, 'readAtLeader', Boolean] },
  read: { place: 'leader', commands: ['STRLEN a'], sign: [StrongRoute.prototype, 'storeAtLeader', Boolean] },
  pageRead: { place: 'leader', commands: ['HGET h f'], sign: [StrongRoute.prototype, 'storeAtLeader', Boolean] },
  directSet: { place: 'leader', commands: ['SET a 1', 'SET b 2'], sign: [Partitions.prototype, 'putHere', hasRun] },
  write: { place: 'leader', commands: ['SET a 1 XX'], sign: [Partitions.prototype, 'endHere', hasRun] },
  leaderGroup: { place: 'leader', commands: hashWrites, sign: [PipelineGroup.prototype, 'account'] },
  scriptGroup: { place: 'standalone', commands: scripts, sign: [PipelineGroup.prototype, 'account'] },
  leaderScriptGroup: { place: 'leader', commands: scripts, sign: [PipelineGroup.prototype, 'account'] },
  forward: { place: 'follower', commands: ['GET a', 'SET b 2'], sign: [Partitions.prototype, 'forward'] },
  quorum: {
    place: 'bucket',
    commands: ['GET lww:a', 'GET lww:absent', 'SET lww:b 2'],
    sign: [StringRun.prototype, 'submitToBucket', Boolean],
  },
  combined: { place: 'bucket', commands: Array(3).fill('SET lww:a 1'), sign: [QuorumRun.prototype, 'runOn'] },
} as const satisfies Record<string, Path>

type PathName = keyof typeof paths

interface Scene {
  readonly node: RespNode
  /** Another client of the same node. */
  readonly other: Client
  readonly connect: () => Promise<Client>
  /** Adds to what the feature has seen. */
  readonly see: (what: string) => void
}

interface Feature {
  /** The paths that are not taken. */
  readonly forbids: readonly PathName[]
  /** Switches the feature on for the next pipeline. The result, if any, is called after its replies. */
  readonly begin?: (
    scene: Scene,
    session: Session,
  ) => Promise<(() => unknown) | undefined> | (() => unknown) | undefined
  /** Commands at the start of the pipeline. */
  readonly before?: readonly string[]
  /** Something that must have been seen on some path, which shows that the feature was on. */
  readonly shows: RegExp
}

const all = Object.keys(paths) as PathName[]
const runs = ['run', 'leaderRun', 'quorum'] as const
const scriptGroups = ['scriptGroup', 'leaderScriptGroup'] as const
const groups = ['group', 'leaderGroup', ...scriptGroups] as const
const seeds = ['SET a 1', 'SET b 2', 'HSET h f 1 g 2', 'SET lww:a 1', 'SET lww:b 2']

/** Sets fields, and returns a function that restores them. */
function assign<T extends object>(target: T, fields: Partial<T>): () => void {
  const before = Object.fromEntries(Object.keys(fields).map((name) => [name, target[name as keyof T]]))
  Object.assign(target, fields)
  return () => void Object.assign(target, before)
}

/** Reads a client's replies and messages up to the one that matches `last`. */
async function readUntil(client: Client, last: RegExp): Promise<string[]> {
  const found: string[] = []
  while (!last.test(found.at(-1) ?? '')) found.push(...(await client.read(1)))
  return found
}

const closed = (allowsReads: boolean) => ({ id: 'x', closure: { id: 'x', reason: 'a restore', allowsReads } })

const features: Record<string, Feature> = {
  nothing: { forbids: [], shows: /written partition 0.*written bucket/s },
  'a missing login': {
    forbids: all,
    begin: (_, session) => assign(session, { authenticated: false }),
    shows: /-NOAUTH/,
  },
  'a misconfigured node': {
    forbids: all,
    begin: ({ node }) => assign(node.config, { refusal: 'MISCONF wrong' }),
    shows: /-MISCONF wrong/,
  },
  'a closed node': { forbids: all, begin: ({ node }) => assign(node.gate, closed(false)), shows: /-LOADING/ },
  'a node that is closed to writes': {
    forbids: [...runs, ...groups, 'directSet', 'write', 'combined'],
    begin: ({ node }) => assign(node.gate, closed(true)),
    shows: /-LOADING/,
  },
  'a restricted user': {
    forbids: [...groups, 'pageRead'],
    before: ['AUTH some x'],
    shows: /-NOPERM/,
  },
  MULTI: { forbids: all, before: ['MULTI'], shows: /\+QUEUED/ },
  'CLIENT REPLY': {
    forbids: all.filter((name) => name !== 'combined'),
    before: ['CLIENT REPLY OFF'],
    shows: /^\+RESET$/m,
  },
  'a subscription in RESP2': { forbids: all, before: ['SUBSCRIBE news'], shows: /-ERR Can't execute/ },
  'a subscription in RESP3': {
    forbids: [...runs, ...groups],
    before: ['HELLO 3', 'SUBSCRIBE news'],
    shows: />3 subscribe news/,
  },
  'another database': {
    forbids: ['leaderRun', 'read', 'pageRead', 'directSet', 'quorum', 'combined'],
    before: ['SELECT 1'],
    shows: /database 1/,
  },
  MONITOR: {
    forbids: [...runs, ...scriptGroups],
    async begin({ connect, see }) {
      const monitor = await connect()
      await monitor.last('MONITOR')
      vi.spyOn(Monitors.prototype, 'show').mockImplementation((_, { name }, args) => {
        if (name !== 'reset') see(`shown ${name} ${args.text(1)}`)
      })
      return () => monitor.last('RESET')
    },
    shows: /shown get absent/,
  },
  'keyspace notifications': {
    forbids: [...runs, ...groups, 'read', 'pageRead', 'directSet', 'combined'],
    async begin({ other, connect, see }) {
      const subscriber = await connect()
      await subscriber.all('CONFIG SET notify-keyspace-events EAm', 'PSUBSCRIBE __keyevent@0__:*')
      return async () => {
        await other.last('SET last 1')
        see((await readUntil(subscriber, /last/)).sort().join())
        subscriber.raw.close()
        await other.last('CONFIG SET notify-keyspace-events ')
      }
    },
    shows: /keymiss absent/,
  },
  'a blocked client': {
    forbids: ['run'],
    async begin({ node, other, connect, see }) {
      if (node.localMember?.isClustered) return undefined
      const blocked = await connect()
      await other.all('DEL b', 'XGROUP CREATE b g $ MKSTREAM')
      const reply = blocked.last('XREADGROUP GROUP g c BLOCK 0 STREAMS b >')
      await expect.poll(() => node.waiters.standaloneCount, { interval: 1, timeout: 60_000 }).toBe(1)
      return async () => {
        see(`blocked: ${node.waiters.standaloneCount}`)
        await other.last('SET b 2')
        await reply
      }
    },
    shows: /blocked: 0/,
  },
  'the live view': {
    forbids: [...runs, 'directSet'],
    begin({ node, see }) {
      vi.spyOn(node.traffic, 'shouldSample').mockReturnValue(true)
      vi.spyOn(node.traffic, 'sample').mockImplementation((key) => see(`sampled ${Buffer.from(key!)}`))
      return assign(node.traffic, { isWatched: true })
    },
    shows: /sampled absent/,
  },
  'eviction by use': {
    forbids: ['run', 'leaderRun'],
    async begin({ node, other, see }) {
      expect(await other.last('CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru')).toBe('+OK')
      const read = new Set<string>()
      const restore = assign(node.store, {
        onRead: node.store.onRead && ((key, start, end) => read.add(`${Buffer.from(key.subarray(start, end))}`)),
      })
      return async () => {
        restore()
        // A script that is submitted by itself also reads the internal record of its lane.
        for (const key of read) if (key.startsWith('\0')) read.delete(key)
        // A SET's handler may look up the record that it replaces, which is no read.
        if (node.statistics.histogram(node.commands.named('set')!.number).length === 0) see(`read ${[...read].sort()}`)
        await other.last('CONFIG SET maxmemory 0 maxmemory-policy noeviction')
      }
    },
    shows: /read a,b/,
  },
  'a slow disk': {
    forbids: ['run', 'leaderRun', 'pageRead', ...scriptGroups],
    begin({ node, see }) {
      vi.spyOn(node.store.loader!, 'isNeeded', 'get').mockReturnValue(true)
      return () => see(`loads: ${node.store.loader!.isNeeded}`)
    },
    shows: /loads: true/,
  },
  'a script in flight': {
    forbids: [],
    before: ["EVAL return(redis.call('set',KEYS[1],1)) 1 scripted"],
    begin({ see }) {
      const overtake = vi.spyOn(InFlightScripts.prototype, 'overtake')
      return () => see(`overtaken: ${overtake.mock.calls.some(([partition]) => partition === 0)}`)
    },
    shows: /overtaken: true/,
  },
  // These come last, because the leader goes on tracking writes for a while after its last such client has gone.
  'client tracking': {
    forbids: [...runs, ...groups, 'directSet'],
    before: ['HELLO 3', 'CLIENT TRACKING ON'],
    shows: /tracks a/,
  },
  NOLOOP: {
    forbids: [...runs, ...groups, 'directSet', 'write'],
    before: ['HELLO 3', 'CLIENT TRACKING ON NOLOOP'],
    shows: /tracks a/,
  },
  "another client's tracking": {
    forbids: ['directSet'],
    async begin({ other, connect, see }) {
      const tracker = await connect()
      await tracker.all('HELLO 3', 'CLIENT TRACKING ON', 'MGET a b last', 'HLEN h')
      return async () => {
        await other.last('SET last 1')
        see((await readUntil(tracker, /last/)).sort().join())
        tracker.raw.close()
      }
    },
    shows: /invalidate \*1 b/,
  },
}

/** Connects a client, and returns it with its session. */
async function connectTo(server: Node): Promise<[Client, Session]> {
  const client = await redisClient(server)
  using reset = vi.spyOn(Session.prototype, 'reset')
  await client.last('RESET')
  return [client, reset.mock.contexts[0] as Session]
}

/** Reports a session's state as the RESET at the end of its pipeline finds it. */
function observe(session: Session, see: Scene['see']): void {
  let [last, previous] = [session.lastCommand, session.lastCommand]
  Object.defineProperty(session, 'lastCommand', {
    get: () => last,
    set(next) {
      previous = last
      last = next
    },
  })
  session.reset = (out) => {
    see(`last command ${previous?.name}, database ${session.database}, tracks ${[...(session.tracking?.keys ?? [])]}`)
    if (session.node.localMember?.isClustered) {
      if (session.hasStrongWrites) see(`written partition ${session.writeStates.findIndex(Boolean)}`)
      if (!session.bucketWrites.isEmpty) see('written bucket')
    }
    Session.prototype.reset.call(session, out)
  }
}

/** Sends a path's pipeline while the feature is on. Returns whether it took the path, and all that could be seen. */
async function probe(server: Node, admins: Client[], feature: Feature, { commands, sign }: Path, allowsFast: boolean) {
  const seen: string[] = []
  const see = (what: string) => void seen.push(what)
  const [client, session] = await connectTo(server)
  const { node } = session
  await client.last('EXISTS lww:a')
  const end = await feature.begin?.({ node, other: admins[0]!, connect: () => redisClient(server), see }, session)
  await Promise.all(admins.map((admin) => admin.last('CONFIG RESETSTAT')))
  observe(session, see)
  if (!allowsFast)
    vi.spyOn(CommandBatch.prototype, 'readFeatures').mockImplementation(function (this: CommandBatch) {
      this.features = -1
    })
  if (!allowsFast) vi.spyOn(QuorumRun.prototype, 'nextOnKey', 'get').mockReturnValue(undefined)
  const [owner, method, isSign = () => true] = sign
  const { mock } = vi.spyOn(owner as Record<string, () => unknown>, method)
  const pipeline = [...(feature.before ?? []), ...commands, 'RESET']
  client.raw.send(Buffer.concat(pipeline.map((command) => encodeCommand(command.split(' ')))))
  for (const reply of await readUntil(client, /^\+RESET$/)) see(reply.replace(/^%\d+ server .*/, 'hello'))
  const isTaken = mock.results.some(({ value }) => isSign(value))
  const infos = await Promise.all(admins.map((admin) => admin.last('INFO commandstats errorstats stats')))
  see(`${infos.join().match(/cmdstat_(?:h?[gs]et|strlen):calls=\d+|errorstat_\S+|keyspace_\w+:\d+/g)}`)
  await end?.()
  vi.restoreAllMocks()
  client.raw.close()
  return { isTaken, seen }
}

test.each(Object.entries(features))('the fast paths with %s', async (_, feature) => {
  const standalone = (await testNode()).node
  const leader = cluster.leaderOf('a').server
  const follower = cluster.nodes.find(({ server }) => server !== leader)!.server
  const servers = { standalone, leader, follower, bucket: leader }
  const clients = new Map<Node, Client>()
  for (const server of [standalone, leader, follower]) clients.set(server, await redisClient(server))
  for (const server of [standalone, leader])
    await clients
      .get(server)!
      .all('SELECT 1', ...seeds, 'SELECT 0', ...seeds, 'ACL SETUSER some on nopass ~a ~lww:a +@all')
  const shown: string[] = []
  for (const name of all) {
    const server = servers[paths[name].place]
    const admins = [...new Set([server, ...(server === follower ? [leader] : [])])].map((each) => clients.get(each)!)
    // Retry, because a leader's lease may expire briefly on a busy machine.
    await vi.waitFor(async () => {
      const slow = await probe(server, admins, feature, paths[name], false)
      const fast = await probe(server, admins, feature, paths[name], true)
      expect({ name, slow, fast }).toEqual({
        name,
        slow: { isTaken: false, seen: slow.seen },
        fast: { isTaken: !feature.forbids.includes(name), seen: slow.seen },
      })
      shown.push(...fast.seen)
    }, 30_000)
  }
  expect(shown.join('\n')).toMatch(feature.shows)
})
