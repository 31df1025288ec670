/* `@caskade/backup/testing`: the functions that need no files or threads, for the simulator. Not published. */
export { scanWindows } from '../base-listing.js'
export { loadCommands } from '../load-commands.js'
export { mergeWindow } from '../record-merge.js'
