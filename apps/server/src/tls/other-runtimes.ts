// Bun and Deno accept all `node:tls` options but ignore some, so a node tests the features that it needs before it
// starts.
import { hasPeerTls } from '@caskade/cluster/internal'
import { ConfigError } from '../config/config-error.js'
import type { NodeConfig } from '../config/node-config.js'

const { bun, deno } = process.versions
const runtimeName = bun === undefined ? `Deno ${deno}` : `Bun ${bun}`

/** Throws a `ConfigError` if Bun or Deno lacks a TLS feature that the configuration needs. */
export async function checkTlsOfRuntime({ clusterSecret }: NodeConfig): Promise<void> {
  if (clusterSecret !== undefined && clusterSecret.tls !== 'off' && !(await hasPeerTls()))
    throw new ConfigError(
      `${runtimeName} does not support TLS with pre-shared keys, which a cluster secret requires: run the ` +
        'node with Node.js, or start all nodes with --peer-tls off. ' +
        'They then still authenticate with the secret, but their traffic is not encrypted',
    )
}
