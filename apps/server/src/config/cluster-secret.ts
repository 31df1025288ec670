import type { PeerSecret } from '@caskade/cluster'
import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { readTextFile } from './text-file.js'

/** What the nodes of a cluster prove to each other, in place of the password of the clients. */
export interface ClusterSecret {
  /** One, or two during a change. A node accepts both, and tries the first one first. */
  readonly secrets: readonly string[]
  /** `optional`, while a cluster changes over: also plain connections, with a secret or the password. Default `required`. */
  readonly tls?: 'required' | 'optional' | 'off'
}

interface Secrets {
  readonly password: string | undefined
  readonly clusterSecret?: ClusterSecret | undefined
}

/** Whoever sees a handshake can try out secrets against it, without any limit. */
const secretLengthMin = 32

export async function clusterSecretFrom(config: Config): Promise<ClusterSecret | undefined> {
  const path = config.optionalText('cluster-secret-file')
  const tls = config.optionalText('peer-tls') as ClusterSecret['tls']
  if (path === undefined) {
    if (tls === undefined || tls === 'off') return undefined
    throw new ConfigError(`--peer-tls ${tls} needs --cluster-secret-file`)
  }
  const lines = (await readTextFile(path, 'cluster secret file')).split('\n')
  const secrets = lines.map((line) => line.trim()).filter((line) => line !== '')
  if (secrets.length < 1 || secrets.length > 2)
    throw new ConfigError(`${path} has ${secrets.length} lines: it takes one secret, or two during a change`)
  if (secrets.some((secret) => secret.length < secretLengthMin || secret.includes('\uFFFD')))
    throw new ConfigError(
      `a cluster secret is a text of at least ${secretLengthMin} characters, and one in ${path} is not: make one with "openssl rand -hex 32"`,
    )
  return { secrets, tls }
}

/** @throws ConfigError if the secret would not keep clients out */
export function checkClusterSecret({ password, clusterSecret }: Secrets): void {
  if (clusterSecret === undefined) return
  if (clusterSecret.secrets.length === 0 || clusterSecret.secrets.includes(''))
    throw new ConfigError('the cluster secret is empty')
  if (password !== undefined && clusterSecret.secrets.includes(password))
    throw new ConfigError('the cluster secret is the password of the clients: choose another one')
}

/** Whether the password of the clients is not enough to connect to this node as another node. */
export const hasOwnClusterSecret = ({ clusterSecret }: Pick<Secrets, 'clusterSecret'>): boolean =>
  clusterSecret !== undefined && clusterSecret.tls !== 'optional'

export function peerSecretOf({ password = '', clusterSecret }: Secrets): PeerSecret {
  if (clusterSecret === undefined) return password
  const { secrets, tls = 'required' } = clusterSecret
  const overTls = tls === 'off' ? [] : secrets
  const plain = { required: [], optional: [password, ...secrets], off: secrets }[tls]
  return [...overTls.map((secret) => ({ secret, isTls: true })), ...plain.map((secret) => ({ secret, isTls: false }))]
}
