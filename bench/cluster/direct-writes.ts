import { setImmediate as nextTurn } from 'node:timers/promises'
import { hybridTimeOf, type Store } from '@caskade/engine'
import { keyOf } from './cluster-load.js'
import { makeValues } from './scale-records.js'

/** As many writes as `count`: to the keys from `first` on, or to random ones below `keys`. */
export type DirectWrites = { count: number } & ({ first: number } | { keys: number })

const values = makeValues()
const key = Buffer.from(keyOf(0))
const firstDigit = key.indexOf('0')
let written = 0

/** Writes as clients of a node alone would, without the time for sockets and commands. */
export async function writeDirectly(store: Store, writes: DirectWrites): Promise<void> {
  let version = 0
  for (let i = 0; i < writes.count; i++) {
    if (i % 1000 === 0) {
      await (store.backpressure() ?? nextTurn())
      version = Math.max(version, hybridTimeOf(Date.now()))
    }
    let rest = 'first' in writes ? writes.first + i : Math.floor(Math.random() * writes.keys)
    for (let at = key.length - 1; at >= firstDigit; at--, rest = (rest / 10) | 0) key[at] = 48 + (rest % 10)
    const value = values[written++ % values.length]!
    store.putFrom(key, 0, key.length, value, 0, value.length, 0, 0, ++version)
  }
}
