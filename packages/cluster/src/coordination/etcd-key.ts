import type { Now } from '../port/now.js'

/** The content of the etcd key after a request, or the reason why the request failed. */
export type KeyResponse = KeyContent | { readonly failure: string }

export interface KeyContent {
  /** Name of the etcd that responded (see `Topology.etcd`). */
  readonly name: string
  /** The key's value, or `undefined` if the key does not exist. */
  readonly value: Uint8Array | undefined
}

export type KeyCallback = (response: KeyResponse, now: Now) => void

/**
 * The etcd key that stores one cluster's topology. Requests are linearizable. Each request's callback is called once,
 * asynchronously.
 */
export interface EtcdKey {
  /**
   * Identifies the etcd cluster and key prefix (see `Topology.etcd`). A node that is not a member yet always knows the
   * name, because it contacts etcd at startup.
   */
  readonly name: string | undefined
  read(reply: KeyCallback): void
  /**
   * Compare-and-swap: sets the key to `next` if it has the value `expected`, where `undefined` means absent. A swap
   * that reports a failure may still take effect.
   */
  swap(expected: Uint8Array | undefined, next: Uint8Array | undefined, reply: KeyCallback): void
}

/**
 * Returns the error message for a node whose etcd (`own`) differs from its cluster's. `undefined` means no etcd: the
 * nodes store the topology themselves.
 */
export function registerMismatchMessage(cluster: string | undefined, own: string | undefined): string {
  if (cluster === undefined)
    return 'the nodes of this cluster store its topology themselves: start this one without --etcd'
  const but = own === undefined ? '' : `, not in etcd ${own}`
  return `this cluster keeps its topology in etcd ${cluster}${but}: start this node with the --etcd and --etcd-prefix of the others`
}
