import { openNodeStorage } from './node-storage.js'
import type { Witnesses } from './storage.js'

/** Returns the witnesses of this machine. Unlike those of node-storage.ts, its types need no optional dependency. */
export const openWitnesses = (): Witnesses => openNodeStorage().witnesses
