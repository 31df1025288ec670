import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { addressFrom, type ClientPorts } from '@caskade/cluster/internal'
import { isLoopback } from '../config/loopback.js'
import { isWildcardHost, type NodeConfig } from '../config/node-config.js'
import { manualPage } from '../manual-page.js'

/** A warning about the security of a node's connections, for the startup log and `caskade doctor`. */
export interface TransitWarning {
  /** `problem` means that something is already failing, and `warning` that it is unsafe or will fail soon. */
  readonly level: 'problem' | 'warning'
  readonly text: string
  readonly advice: string
}

const warning = (text: string, advice: string): TransitWarning => ({ level: 'warning', text, advice })

const dayMs = 24 * 3600_000
const soonMsMax = 30 * dayMs
const renew = 'Replace the certificate and key files, and send SIGHUP to the node.'

/**
 * Returns a warning if the certificate is expired or not yet valid, or is in its last 30 days or the last quarter of
 * its lifetime, whichever is shorter.
 */
export function expiryWarning({ validFrom, validTo }: X509Certificate, nowMs: number): TransitWarning | undefined {
  const [from, to] = [Date.parse(validFrom), Date.parse(validTo)]
  const day = new Date(to).toISOString().slice(0, 10)
  if (nowMs > to) return { level: 'problem', text: `The certificate expired on ${day}.`, advice: renew }
  if (nowMs < from)
    return { level: 'problem', text: 'The certificate is not valid yet.', advice: 'Check the clocks of the machines.' }
  if (to - nowMs > Math.min(soonMsMax, (to - from) / 4)) return undefined
  return warning(`The certificate expires on ${day}.`, renew)
}

/**
 * Returns all warnings about a node's client and peer connections. `advertised` holds the addresses of its TLS ports.
 */
export function transitWarnings(
  config: NodeConfig,
  tls: { certificate: X509Certificate; advertised: ClientPorts } | undefined,
): TransitWarning[] {
  return [
    plainPortsWarning(config),
    peersWarning(config),
    tls && expiryWarning(tls.certificate, config.clock()),
    tls && hostNamesWarning(tls.certificate, tls.advertised),
  ].filter((each) => each !== undefined)
}

function plainPortsWarning({ respHost, httpHost, tls }: NodeConfig): TransitWarning | undefined {
  if (tls?.closesPlainPorts === true || (isLoopback(respHost) && isLoopback(httpHost))) return undefined
  const unchecked = tls?.clients === 'required' ? ', and without a certificate' : ''
  return warning(
    `Clients on other machines can connect without TLS${unchecked}: passwords and records cross the network as plain text.`,
    tls === undefined
      ? `Set --tls-cert-file and --tls-key-file: see ${manualPage('operations/tls.md')}.`
      : 'When all clients use TLS, set --no-plain-ports.',
  )
}

function peersWarning({ peerHost, peerPort, store, clusterSecret }: NodeConfig): TransitWarning | undefined {
  if (peerPort === undefined || store === 'bitcask') return undefined
  if (clusterSecret?.tls === 'optional')
    return warning(
      'With --peer-tls optional, any client can still pose as a node, without TLS.',
      'When all nodes have the cluster secret, restart them one at a time without this setting.',
    )
  if (clusterSecret !== undefined && clusterSecret.secrets.length > 1)
    return warning(
      'The old cluster secret is still accepted.',
      'When all nodes have the new cluster secret, remove the old one from the file, and restart one node ' +
        'after the other.',
    )
  if (isLoopback(peerHost)) return undefined
  if (clusterSecret === undefined)
    return warning(
      'Nodes communicate without TLS, and any client can pose as a node.',
      `Set --cluster-secret-file: ${manualPage('operations/tls.md#change-a-running-cluster')} has the steps for a running cluster.`,
    )
  if (clusterSecret.tls !== 'off') return undefined
  return warning('Nodes communicate without TLS.', 'Keep their ports in a private network, or remove --peer-tls off.')
}

/**
 * Returns a warning if the certificate does not cover every advertised host, since cluster-aware clients verify it
 * against those hosts.
 */
function hostNamesWarning(certificate: X509Certificate, advertised: ClientPorts): TransitWarning | undefined {
  const hosts = new Set(Object.values(advertised).map((address) => addressFrom(address)!.host))
  const isNamed = (host: string) => (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined
  const missing = [...hosts].filter((host) => !isWildcardHost(host) && !isNamed(host))
  if (missing.length === 0) return undefined
  return warning(
    `The certificate is not valid for ${missing.join(' or ')}, which the node advertises to clients.`,
    'Issue a certificate for those names, or set --advertise-resp-tls and --advertise-http-tls to a name in ' +
      'the current one.',
  )
}
