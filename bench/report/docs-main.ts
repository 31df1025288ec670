import { writePages } from './pages.js'

if (process.argv.length > 2) console.log('Writes the figures of bench/results into the docs. It has no options.')
else writePages()
