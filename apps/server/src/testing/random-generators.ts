/* Exports the random command generators, and an oracle for their replies, for the tests of other packages. */

export { RandomCollectionCommands } from './random-collection-commands.js'
export { RandomCommands } from './random-commands.js'
export { RandomScripts } from './random-scripts.js'
export { multiMasterCommands, runOnString, type StringRecord } from './string-oracle.js'
