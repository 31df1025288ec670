import type { PeerSecret } from '@caskade/cluster/internal'
import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { readSecretFile } from './secret-file.js'

/** The shared secret with which the nodes of a cluster authenticate each other, instead of the client password. */
export interface ClusterSecret {
  /**
   * The secret, or the new and the old secret during a rotation. A node accepts both, and tries them in order when it
   * connects. Use at least 32 random characters.
   */
  readonly secrets: readonly string[]
  /**
   * Whether connections between nodes use TLS, with a key derived from the secret.
   * - `'required'`: always.
   * - `'optional'`: if the peer supports it. Plaintext peers with the secret or the client password are also admitted,
   *   so use this only to migrate a running cluster.
   * - `'off'`: never. Nodes still authenticate with the secret.
   * @default 'required'
   */
  readonly tls?: 'required' | 'optional' | 'off'
}

interface Secrets {
  readonly password: string | undefined
  readonly clusterSecret?: ClusterSecret | undefined
}

/** Minimum length of a secret. An eavesdropper on a handshake can test guesses offline, without any rate limit. */
const secretLengthMin = 32

export async function clusterSecretFrom(config: Config): Promise<ClusterSecret | undefined> {
  const path = config.optionalText('cluster-secret-file')
  const tls = config.optionalText('peer-tls') as ClusterSecret['tls']
  if (path === undefined) {
    if (tls === undefined || tls === 'off') return undefined
    throw new ConfigError(`--peer-tls ${tls} needs --cluster-secret-file`)
  }
  const file = readSecretFile(path, 'the cluster secret file')
  const secrets = file.secrets.map(({ text }) => text)
  if (secrets.length === 0 && file.comments.length > 0)
    throw new ConfigError(
      `${path} has only comments: add a line with a secret from "openssl rand -hex 32", the same on all nodes`,
    )
  if (secrets.length < 1 || secrets.length > 2)
    throw new ConfigError(`${path} has ${secrets.length} secrets: it must have one, or two during a rotation`)
  if (secrets.some((secret) => secret.length < secretLengthMin || secret.includes('\uFFFD')))
    throw new ConfigError(
      `each cluster secret in ${path} must be text of at least ${secretLengthMin} characters: ` +
        'create one with "openssl rand -hex 32"',
    )
  return { secrets, tls }
}

/**
 * Throws a `ConfigError` if the cluster secret is empty or equals the client password, since clients could then join as
 * nodes.
 */
export function checkClusterSecret({ password, clusterSecret }: Secrets): void {
  if (clusterSecret === undefined) return
  if (clusterSecret.secrets.length === 0 || clusterSecret.secrets.includes(''))
    throw new ConfigError('the cluster secret must not be empty')
  if (password !== undefined && clusterSecret.secrets.includes(password))
    throw new ConfigError('the cluster secret must differ from the client password: choose another one')
}

/** Warns of a line of the cluster secret file that may be a comment, but is read as a secret. */
export function commentWarnings({ clusterSecret }: Pick<Secrets, 'clusterSecret'>): string[] {
  if (!clusterSecret?.secrets.some((secret) => /^#|\s/.test(secret))) return []
  return [
    'a cluster secret contains a space or begins with #, and is used as it is. ' +
      'If that text is meant as a comment, put it on its own line that begins with "# "',
  ]
}

/**
 * Whether peers must authenticate with a cluster secret, so that the client password is not enough to connect as a
 * node.
 */
export const requiresClusterSecret = ({ clusterSecret }: Pick<Secrets, 'clusterSecret'>): boolean =>
  clusterSecret !== undefined && clusterSecret.tls !== 'optional'

export function peerSecretOf({ password = '', clusterSecret }: Secrets): PeerSecret {
  if (clusterSecret === undefined) return password
  const { secrets, tls = 'required' } = clusterSecret
  const overTls = tls === 'off' ? [] : secrets
  const plain = { required: [], optional: [password, ...secrets], off: secrets }[tls]
  return [...overTls.map((secret) => ({ secret, isTls: true })), ...plain.map((secret) => ({ secret, isTls: false }))]
}
