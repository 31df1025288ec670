import { execFileSync } from 'node:child_process'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@caskade/loadgen/testing'
import type { NodeConfig } from '@caskade/server'
import { type Release, releases } from '../support/released-program.js'

/**
 * An archive in test/fixtures/released. It has a data directory for each node, and `answers.ndjson`. With history it also has
 * two backup targets and `past.json`.
 */
export interface Fixture {
  readonly name: string
  readonly release: Release
  readonly store: 'lsm' | 'bitcask'
  readonly nodes: number
  readonly isEncrypted?: boolean
  /** The last node is marked out, and the first is in maintenance. */
  readonly hasOutages?: boolean
  /** The last node is stopped, and the writes that it has missed are in the backlogs of the others. */
  readonly hasBacklog?: boolean
  /** The replication factor, if it is not the default. With five replicas, the nodes are in three zones. */
  readonly replicas?: 1 | 5
  /** The first node has a hidden multi-master value, and saved records in `lost/`. */
  readonly hasRepairs?: boolean
  /** The default bucket is multi-master, and the content is that of fixture-buckets.ts. */
  readonly hasNestedBuckets?: boolean
  /** A state that the cluster is left in: see `states`. */
  readonly state?: keyof typeof states
  readonly end: 'stopped' | 'killed'
}

const states = {
  /** 0.6.0 has run the cluster, without `caskade upgrade finish`. */
  unfinished: { release: '142fc620', nodes: 3 },
  /** That command has raised the formats, but not the protocol. */
  'formats-raised': { release: '142fc620', nodes: 3 },
  /** That command has raised the protocol, but the last node has not learned of it. */
  'finish-missed': { release: '142fc620', nodes: 3 },
  /** The first node has a write fence an hour ahead, and ignores the writes of `fencedKeys`. There is no other content. */
  'future-fence': { release: '78dd70a2', nodes: 3 },
  /** The replicas of the first node are marked as damaged. */
  damaged: { release: 'e2f16eff', nodes: 3 },
  /** The first node is being drained, and the N of `cart:` lowered. */
  moving: { release: '78dd70a2', nodes: 4 },
  /** The topology is in etcd, of which `etcd.db` is a snapshot. */
  etcd: { release: '78dd70a2', nodes: 3 },
} as const

export const fencedKeys: readonly string[] = Array.from({ length: 40 }, (_, i) => `cart:${i}`)
/** The topology names the id of its etcd cluster, which depends on this address. */
export const etcdHost = '127.99.0.1'
/** The time at which the programs begin to write. A history from the future of the machine that opens it would hold its readers up. */
export const writtenAtMs: number = Date.UTC(2024)

const kinds: Omit<Fixture, 'name' | 'end'>[] = [
  { release: 'e52a946', store: 'lsm', nodes: 1 },
  { release: 'e52a946', store: 'bitcask', nodes: 1 },
  { release: '8381557', store: 'lsm', nodes: 1 },
  { release: '8381557', store: 'bitcask', nodes: 1 },
  { release: '8381557', store: 'lsm', nodes: 3 },
  { release: '62fa0fa2', store: 'lsm', nodes: 1 },
  { release: '62fa0fa2', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: '62fa0fa2', store: 'bitcask', nodes: 1 },
  { release: '62fa0fa2', store: 'lsm', nodes: 3 },
  { release: 'e2f16eff', store: 'lsm', nodes: 1 },
  { release: 'e2f16eff', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: 'e2f16eff', store: 'bitcask', nodes: 1 },
  { release: 'e2f16eff', store: 'lsm', nodes: 3 },
  { release: 'e2f16eff', store: 'lsm', nodes: 4, hasOutages: true },
  { release: '5cd73eea', store: 'lsm', nodes: 1 },
  { release: '5cd73eea', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: '5cd73eea', store: 'bitcask', nodes: 1 },
  { release: '5cd73eea', store: 'lsm', nodes: 3 },
  { release: '5cd73eea', store: 'lsm', nodes: 4, hasOutages: true },
  { release: '5cd73eea', store: 'lsm', nodes: 3, hasBacklog: true },
  { release: '78dd70a2', store: 'lsm', nodes: 1 },
  { release: '78dd70a2', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: '78dd70a2', store: 'bitcask', nodes: 1 },
  { release: '78dd70a2', store: 'lsm', nodes: 3 },
  { release: '78dd70a2', store: 'lsm', nodes: 4, hasOutages: true },
  { release: '78dd70a2', store: 'lsm', nodes: 3, hasBacklog: true },
  { release: '78dd70a2', store: 'lsm', nodes: 2, replicas: 1 },
  { release: '78dd70a2', store: 'lsm', nodes: 5, replicas: 5, hasRepairs: true },
  { release: '142fc620', store: 'lsm', nodes: 1 },
  { release: '142fc620', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: '142fc620', store: 'bitcask', nodes: 1 },
  { release: '142fc620', store: 'lsm', nodes: 3 },
  { release: '142fc620', store: 'lsm', nodes: 4, hasOutages: true },
  { release: '142fc620', store: 'lsm', nodes: 3, hasBacklog: true },
  { release: '142fc620', store: 'lsm', nodes: 2, replicas: 1 },
  { release: '142fc620', store: 'lsm', nodes: 5, replicas: 5, hasRepairs: true },
  { release: '142fc620', store: 'lsm', nodes: 3, hasNestedBuckets: true },
  { release: '03ca02af', store: 'lsm', nodes: 1 },
  { release: '03ca02af', store: 'lsm', nodes: 1, isEncrypted: true },
  { release: '03ca02af', store: 'bitcask', nodes: 1 },
  { release: '03ca02af', store: 'lsm', nodes: 3 },
  { release: '03ca02af', store: 'lsm', nodes: 4, hasOutages: true },
  { release: '03ca02af', store: 'lsm', nodes: 3, hasBacklog: true },
  { release: '03ca02af', store: 'lsm', nodes: 2, replicas: 1 },
  { release: '03ca02af', store: 'lsm', nodes: 5, replicas: 5, hasRepairs: true },
  { release: '03ca02af', store: 'lsm', nodes: 3, hasNestedBuckets: true },
]

/** The highest protocol of the release that wrote the fixture, or 0 if that had no cluster. */
export const releasedProtocolOf = ({ release }: Fixture): number =>
  releases.find(({ commit }) => commit === release)!.protocol ?? 0

/** Indexes of multi-master buckets, resets of one bucket, and unverified replicas. */
export const hasProtocol11Features = (fixture: Fixture): boolean => releasedProtocolOf(fixture) >= 11
export const hasFeatures = (fixture: Fixture): boolean => releasedProtocolOf(fixture) >= 6
/** HyperLogLogs, eviction settings and active times of consumers; with history, also timelines. */
export const hasProtocol7Features = (fixture: Fixture): boolean => releasedProtocolOf(fixture) >= 7
/** Whether the fixture has the history, indexes and `past.json` of fixture-features.ts. */
export const hasHistory = (fixture: Fixture): boolean =>
  hasFeatures(fixture) &&
  fixture.store === 'lsm' &&
  !(fixture.hasOutages || fixture.hasBacklog || fixture.replicas || fixture.hasNestedBuckets || fixture.state)

const ofKinds: Fixture[] = kinds.flatMap((kind) =>
  (['stopped', 'killed'] as const).map((end) => ({
    ...kind,
    end,
    name: [
      kind.release,
      kind.nodes > 1 ? 'cluster' : kind.store,
      kind.isEncrypted && 'encrypted',
      kind.hasOutages && 'outages',
      kind.hasBacklog && 'backlog',
      kind.hasNestedBuckets && 'buckets',
      kind.replicas && `replicas-${kind.replicas}`,
      end,
    ]
      .filter(Boolean)
      .join('-'),
  })),
)

const ofStates = Object.entries(states).map(([state, kind]): Fixture => {
  const { version } = releases.find(({ commit }) => commit === kind.release)!
  return { ...kind, name: `${version}-${state}`, store: 'lsm', state: state as keyof typeof states, end: 'stopped' }
})

export const fixtures: readonly Fixture[] = [...ofKinds, ...ofStates]

export const archiveOf = ({ name }: Fixture): string =>
  fileURLToPath(new URL(`../../fixtures/released/${name}.tar.gz`, import.meta.url))

export function unpack(fixture: Fixture, directory: string): void {
  execFileSync('tar', ['-xzmf', archiveOf(fixture)], { cwd: directory })
}

/** The topology of a fixture names these ports. The nodes really listen on free ones. */
const firstPeerPort = 7401

/** The settings of the nodes of a fixture in `directory`. */
export async function configsOf(fixture: Fixture, directory: string): Promise<Partial<NodeConfig>[]> {
  const { store, nodes, isEncrypted, replicas } = fixture
  const ports = await freePorts(nodes)
  return ports.map((peerPort, i) => ({
    dataDir: join(directory, `node-${i + 1}`),
    store,
    ...(isEncrypted && { encryption: { keys: [new Uint8Array(32).fill(7)] } }),
    // CONFIG SET overrides these flags. They are stored too, so a restart with the same flags must not undo that.
    ...(hasProtocol7Features(fixture) && { maxmemory: 2 ** 31, maxmemoryPolicy: 'allkeys-lru' as const }),
    respPort: 0,
    httpPort: 0,
    // Small, so that there are tables or data files beside the log.
    memtableBytes: 64 << 10,
    ...(nodes > 1 && {
      peerPort,
      partitions: 16,
      // A cluster with users needs one.
      ...(hasFeatures(fixture) && {
        clusterSecret: { secrets: ['the secret of the nodes of a fixture'], tls: 'required' as const },
      }),
      machine: `machine-${i + 1}`,
      ...(replicas && { replicas }),
      ...(replicas === 5 && { zone: `zone-${(i % 3) + 1}` }),
      ...(fixture.hasNestedBuckets && { defaultBucket: 'multi-master' as const }),
      ...(fixture.state === 'etcd' && { etcd: { endpoints: [`http://${etcdHost}:12379`], prefix: 'fixture/' } }),
      requestTimeoutMs: 30_000,
      advertise: `127.0.0.1:${firstPeerPort + i}`,
      join: i === 0 ? [] : [`127.0.0.1:${firstPeerPort}`],
      testCluster: {
        connect: ({ port }) => connect({ host: '127.0.0.1', port: ports[port - firstPeerPort]!, noDelay: true }),
      },
    }),
  }))
}
