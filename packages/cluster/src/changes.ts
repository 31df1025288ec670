// Entry point for planning membership changes. It is separate so that a standalone node starts without these modules.
export { joinsOf, loneTopology, planChanges } from './rebalance/change-plan.js'
export { moveBlockers } from './rebalance/move-blockers.js'
export { bucketMovesLeft, type Copying, copiesLeft, hasWantedOwners } from './rebalance/move-progress.js'
export { planSpace, type Shortage, type SpacePlan, type SpaceReport } from './rebalance/space-plan.js'
