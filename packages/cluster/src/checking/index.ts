/* `@caskade/cluster/internal/checking`: the checkers that `caskade verify` and the simulator share. */

export {
  type ConditionalOperation,
  type CounterOperation,
  checkConditionalWrites,
  checkCounters,
} from './conditional-writes.js'
export { type CommandResult, execute, isRead, type KeyCommand, valueAfter } from './key-command.js'
export type { KeyOperation } from './key-operation.js'
export { checkLinearizability, describeConflict } from './linearizability.js'
export { ListClients, type ListCluster, type ListCommand, patienceMs, runListCommand } from './list-clients.js'
export { check } from './multi-master/all-checkers.js'
export { answersNeeded } from './multi-master/answers-needed.js'
export * from './multi-master/history.js'
export { PublishedStates } from './published-states.js'
