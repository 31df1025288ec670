import { dedicateProcess } from '@caskade/engine/internal'
import { lowerCompilerPriority } from './compiler-priority.js'
import { adaptHeapGrowth } from './heap-growth.js'

/** Settings for a process that runs only a node. `startNode` does not make them, because it also runs inside other programs. */
export function prepareServerProcess(): void {
  adaptHeapGrowth()
  lowerCompilerPriority()
  dedicateProcess()
}
