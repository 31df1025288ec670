// Child process that increments a counter in a store, and then closes, exits, is killed or throws, as its third
// argument says.

import type { StoreKind } from '../interface/store.js'
import { openStore } from '../open.js'

const [directory, kind, ending] = process.argv.slice(2)
const store = await openStore(directory!, { store: kind as StoreKind })
const key = Buffer.from('count')
await store.put(key, Uint8Array.of((store.getSync(key)?.[0] ?? 0) + 1))
if (ending === 'close') await store.close()
if (ending === 'exit') process.exit()
if (ending === 'kill') process.kill(process.pid, 'SIGKILL')
if (ending === 'throw') throw new Error('uncaught')
