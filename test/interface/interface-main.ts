// `node test/dist/interface/interface-main.js [CHECKOUT]`: adds the interface of this or another built checkout to the
// list. Run it for each new name. It never removes a line.
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { interfaceOf, listedInterface, listPath, root } from './program-interface.js'

const listed = listedInterface()
const all = new Set([...listed, ...(await interfaceOf(resolve(process.argv[2] ?? root)))])
writeFileSync(listPath, `${[...all].sort().join('\n')}\n`)
console.log(`${all.size - listed.length} lines were added to ${listPath}`)
