// For those who add and remove nodes. A node that is alone starts without these modules.
export { joinsOf, loneTopology, planChanges } from './rebalance/change-plan.js'
export { type Copying, copiesLeft, hasWantedOwners } from './rebalance/move-progress.js'
