import { execFileSync } from 'node:child_process'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@caskade/loadgen/testing'
import type { NodeConfig } from '@caskade/server'
import type { Release } from '../released-program.js'

/** An archive in test/fixtures/released. It has a data directory for each node, and `answers.ndjson`. */
export interface Fixture {
  readonly name: string
  readonly release: Release
  readonly store: 'lsm' | 'bitcask'
  readonly nodes: number
  readonly end: 'stopped' | 'killed'
}

const kinds = [
  { release: 'e52a946', store: 'lsm', nodes: 1 },
  { release: 'e52a946', store: 'bitcask', nodes: 1 },
  { release: '8381557', store: 'lsm', nodes: 1 },
  { release: '8381557', store: 'bitcask', nodes: 1 },
  { release: '8381557', store: 'lsm', nodes: 3 },
] as const

export const fixtures: readonly Fixture[] = kinds.flatMap((kind) =>
  (['stopped', 'killed'] as const).map((end) => ({
    ...kind,
    end,
    name: `${kind.release}-${kind.nodes > 1 ? 'cluster' : kind.store}-${end}`,
  })),
)

export const archiveOf = ({ name }: Fixture): string =>
  fileURLToPath(new URL(`../../fixtures/released/${name}.tar.gz`, import.meta.url))

export function unpack(fixture: Fixture, directory: string): void {
  execFileSync('tar', ['-xzmf', archiveOf(fixture)], { cwd: directory })
}

/** The topology of a fixture names these ports. The nodes really listen on free ones. */
const firstPeerPort = 7401

/** The settings of the nodes of a fixture in `directory`. */
export async function configsOf({ store, nodes }: Fixture, directory: string): Promise<Partial<NodeConfig>[]> {
  const ports = await freePorts(nodes)
  return ports.map((peerPort, i) => ({
    dataDir: join(directory, `node-${i + 1}`),
    store,
    respPort: 0,
    httpPort: 0,
    // Small, so that there are tables or data files beside the log.
    memtableBytes: 64 << 10,
    ...(nodes > 1 && {
      peerPort,
      partitions: 16,
      machine: `machine-${i + 1}`,
      requestTimeoutMs: 30_000,
      advertise: `127.0.0.1:${firstPeerPort + i}`,
      join: i === 0 ? [] : [`127.0.0.1:${firstPeerPort}`],
      testCluster: {
        connect: ({ port }) => connect({ host: '127.0.0.1', port: ports[port - firstPeerPort]!, noDelay: true }),
      },
    }),
  }))
}
