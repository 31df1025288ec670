import { memoryLimitBytes } from '@caskade/engine'
import { dedicateProcess } from '@caskade/engine/internal'
import { lowerCompilerPriority } from './compiler-priority.js'
import { adaptHeapGrowth } from './heap-growth.js'
import { reclaimMemory } from './memory-reclaim.js'
import { limitYoungGeneration } from './young-generation.js'

/**
 * Tunes V8, malloc and thread priorities for a process that runs only a node. `startNode` does not do this, because it
 * also runs inside other programs.
 */
export function prepareServerProcess(limitBytes: number = memoryLimitBytes()): void {
  adaptHeapGrowth()
  limitYoungGeneration(limitBytes)
  reclaimMemory(limitBytes)
  lowerCompilerPriority()
  dedicateProcess(limitBytes)
}
