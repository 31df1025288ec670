/* `@caskade/cluster/checking`: the checkers that `caskade verify` and the simulator share. */
export { check } from './multi-master/all-checkers.js'
export { answersNeeded } from './multi-master/answers-needed.js'
export * from './multi-master/history.js'
