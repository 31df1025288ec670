import { hash } from 'node:crypto'
import { type Runtime, realRuntime } from '../tools/runtime.js'
import type { Catalog } from './catalog.js'

const uniqueDigits = (runtime: Runtime, count: number): string => hash('sha256', runtime.uniqueName()).slice(0, count)

/** Creates empty database metadata (a `Catalog`) with a new random database id. */
export const newCatalog = (runtime: Runtime = realRuntime): Catalog => ({ id: uniqueDigits(runtime, 32) })
export const newTimelineId = (runtime: Runtime): string => uniqueDigits(runtime, 12)
