import { networkInterfaces } from 'node:os'
import { type Address, addressFrom, addressText, type ClientAddresses, type ClientPorts } from '@caskade/cluster'
import { isLoopback } from '../config/loopback.js'
import { isAnyHost, type NodeConfig, peerAddress } from '../config/node-config.js'

export type OpenedPorts = Readonly<Record<keyof ClientPorts, number>>

/** Where other nodes reach this one. Port 0: the one that it listens on. */
export function advertisedToPeers({ advertise, peerHost, peerPort = 0 }: NodeConfig): Address {
  if (advertise !== undefined) return peerAddress(advertise, 'advertise', peerPort)
  return { host: isAnyHost(peerHost) ? addressOfMachine(peerHost) : peerHost, port: peerPort }
}

/** The first one that other machines may reach. IPv4 goes first. */
function addressOfMachine(anyHost: string): string {
  const external = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .filter(({ internal, scopeid, family }) => !internal && !scopeid && (family === 'IPv4' || anyHost === '::'))
  return (external.find(({ family }) => family === 'IPv4') ?? external[0])?.address ?? '127.0.0.1'
}

/**
 * Where clients reach this node. A listener on all addresses has the host at which other nodes reach it. If that is
 * loopback, all nodes are on this machine, and the host stays open until a client asks: see `asSeenAt`.
 */
export function advertisedToClients(config: NodeConfig, ports: OpenedPorts & { tls?: OpenedPorts }): ClientAddresses {
  const peers = advertisedToPeers(config)
  const hostOf = (listener: string) => (isAnyHost(listener) && !isLoopback(peers.host) ? peers.host : listener)
  const [resp, http] = [hostOf(config.respHost), hostOf(config.httpHost)]
  const plain = advertised(config, '', { resp, http, clusterClient: resp }, ports)
  if (ports.tls === undefined) return plain
  const hosts = eachPort((name) => addressFrom(plain[name])!.host)
  const tls = advertised(config.tls ?? {}, '-tls', hosts, ports.tls)
  return { ...(config.tls?.closesPlainPorts === true ? tls : plain), tls }
}

const eachPort = (of: (name: keyof ClientPorts) => string): ClientPorts => ({
  resp: of('resp'),
  http: of('http'),
  clusterClient: of('clusterClient'),
})

type AdvertiseSettings = Pick<NodeConfig, 'advertiseResp' | 'advertiseHttp' | 'advertiseClusterClient'>

/** `suffix`: of the names of the settings. */
function advertised(advertise: AdvertiseSettings, suffix: string, hosts: ClientPorts, ports: OpenedPorts): ClientPorts {
  // If `advertise-resp` has a port, that may be the only one that clients can reach.
  const { advertiseResp, advertiseHttp, advertiseClusterClient = advertiseResp } = advertise
  const settings = {
    resp: ['advertise-resp', advertiseResp],
    http: ['advertise-http', advertiseHttp],
    clusterClient: ['advertise-cluster-client', advertiseClusterClient],
  } as const
  return eachPort((name) => {
    const [[setting, text], port] = [settings[name], ports[name]]
    return addressText(text === undefined ? { host: hosts[name], port } : peerAddress(text, setting + suffix, port))
  })
}

/** The addresses for a client that has reached this machine at `localHost`. */
export function asSeenAt(localHost: string, addresses: ClientAddresses): ClientAddresses {
  const seen = (ports: ClientPorts) => eachPort((name) => addressSeenAt(localHost, ports[name]))
  return { ...seen(addresses), ...(addresses.tls && { tls: seen(addresses.tls) }) }
}

/** The same for one address. */
export function addressSeenAt(localHost: string, address: string): string {
  const { host, port } = addressFrom(address)!
  return isAnyHost(host) ? addressText({ host: localHost.replace(/^::ffff:/, ''), port }) : address
}
