import type { Now } from '../port/now.js'

/** What is in the key after a request, or why that is not known. */
export type KeyResponse = KeyContent | { readonly failure: string }

export interface KeyContent {
  /** Of the etcd that has answered: see `Topology.etcd`. */
  readonly name: string
  /** `undefined`: there is no such key. */
  readonly value: Uint8Array | undefined
}

export type KeyCallback = (response: KeyResponse, now: Now) => void

/** The key of one cluster in etcd. Requests are linearizable. Each is answered once, after the call has returned. */
export interface EtcdKey {
  /** See `Topology.etcd`. Known at least if the node is no member yet. */
  readonly name: string | undefined
  read(reply: KeyCallback): void
  /** Sets or removes the key if it has the expected value. After a failure that may still happen. */
  swap(expected: Uint8Array | undefined, next: Uint8Array | undefined, reply: KeyCallback): void
}

/** Why a node with the register `own` cannot be in a cluster with that one. `undefined` is the built-in register. */
export function registerMismatchMessage(cluster: string | undefined, own: string | undefined): string {
  if (cluster === undefined)
    return 'the nodes of this cluster keep its topology themselves: start this one without --etcd'
  const but = own === undefined ? '' : `, not in etcd ${own}`
  return `this cluster keeps its topology in etcd ${cluster}${but}: start this node with the --etcd and --etcd-prefix of the others`
}
