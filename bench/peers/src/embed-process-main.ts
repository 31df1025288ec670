import type { Elapsed } from '@caskade/bench'
import { scattered } from './key-numbers.js'
import { objectStores } from './stores/object-stores.js'
import { FlightWindow } from './write-workloads.js'

export interface EmbedRequest {
  subject: string
  directory: string
  /** How many to put and get. 0: the store has some, and the first one is read. */
  objects: number
  /** URL of our packed module. */
  caskade: string
}

export type EmbedStats = Record<'import' | 'open' | 'put' | 'get' | 'close', Elapsed>

const inFlightMax = 1000
const stats: Partial<EmbedStats> = {}

async function measured<T>(step: keyof EmbedStats, run: () => Promise<T>): Promise<T> {
  const cpu = process.cpuUsage()
  const startedAt = performance.now()
  const result = await run()
  const us = (performance.now() - startedAt) * 1000
  const { user, system } = process.cpuUsage(cpu)
  stats[step] = { us, cpuUs: user + system }
  return result
}

const keyOf = (i: number) => `user:${String(i).padStart(9, '0')}`
const objectOf = (i: number) => ({
  id: i,
  name: 'Ada Lovelace',
  email: `ada.${i}@example.com`,
  roles: ['author', 'editor'],
  address: { city: 'London', postcode: 'W1' },
  active: true,
})

function check(i: number, value: unknown): void {
  if ((value as { id: number } | undefined)?.id !== i) throw new Error(`${keyOf(i)} is ${JSON.stringify(value)}`)
}

const { subject, directory, objects, caskade } = JSON.parse(process.argv[2]!) as EmbedRequest
const open = await measured('import', () => objectStores[subject]!.load(caskade))
const store = await measured('open', async () => {
  const opened = await open(directory)
  if (objects === 0) check(0, await opened.get(keyOf(0)))
  return opened
})
const numbers = Array.from({ length: objects }, (_, i) => scattered(i, objects))
const values = numbers.map(objectOf)
// Or the collection that these objects have made due would count as time of the puts.
if (objects > 0) globalThis.gc?.()
await measured('put', async () => {
  const window = new FlightWindow(inFlightMax)
  for (const value of values) {
    const written = store.put(keyOf(value.id), value)
    const full = written && window.add(written)
    if (full !== undefined) await full
  }
  await window.drain()
})
await measured('get', async () => {
  for (const i of numbers) {
    const value = store.get(keyOf(i))
    check(i, value instanceof Promise ? await value : value)
  }
})
await measured('close', async () => store.close())
console.log(JSON.stringify(stats))
