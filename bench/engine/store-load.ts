import { randomFillSync } from 'node:crypto'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { hybridTimeOf, type Store } from '@caskade/engine'

export const key: Buffer = Buffer.from('benchmark:0000000000')
const noise = randomFillSync(Buffer.alloc(1 << 20))
const value = Buffer.from('{"name":"a field of a record","state":"active"}'.padStart(100))
let version = hybridTimeOf(Date.now())

export function setKey(number: number): void {
  for (let at = key.length - 1, rest = number; at >= 10; at--, rest = Math.floor(rest / 10)) key[at] = 48 + (rest % 10)
}

export function put(store: Store, number: number): void {
  setKey(number)
  const from = Math.floor(Math.random() * (noise.length - 50))
  for (let i = 0; i < 50; i++) value[i] = noise[from + i]!
  store.putFrom(key, 0, key.length, value, 0, value.length, 0, 0, ++version)
}

export const endTurn = (store: Store): Promise<unknown> => store.backpressure() ?? nextTurn()
export const count = (store: Store, name: string): number => store.stats().details[`lsm.${name}`]!

export async function settle(store: Store): Promise<void> {
  while (count(store, 'memtables') > 1 || count(store, 'debtBytes') > 0) await sleep(50)
}
