/* Exports the random command generators for the tests of other packages. */

export { RandomCollectionCommands } from './random-collection-commands.js'
export { RandomCommands } from './random-commands.js'
export { RandomScripts } from './random-scripts.js'
