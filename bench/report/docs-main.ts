import { readFileSync, writeFileSync } from 'node:fs'
import { coreCountPaths, withCoreCounts } from './core-counts.js'
import { writePages } from './pages.js'

if (process.argv.length > 2)
  console.log(
    'Writes the figures of bench/results, and the core counts of `caskade size`, into the docs. It has no options.',
  )
else {
  writePages()
  for (const path of coreCountPaths) writeFileSync(path, withCoreCounts(readFileSync(path, 'utf8')))
}
