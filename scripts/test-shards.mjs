// `npm run test:shards -- [NAMES]`: measures the long test files that are not listed or have one of the names in their paths,
// and updates .ci/plan.json.
import './node-version.mjs'
import { writeFileSync } from 'node:fs'
import {
  compiledPath,
  planPath,
  readPlan,
  secondsMax,
  secondsOf,
  selectRun,
  testFiles,
  updatedPlan,
} from './ci-plan.mjs'
import { pnpm, run } from './pnpm.mjs'
import { readTimes } from './test-times.mjs'

const names = process.argv.slice(2)
const files = testFiles().second
const listed = selectRun(readPlan(), 'all').files
const wanted = files.filter((path) => !listed.includes(path) || names.some((name) => path.includes(name)))
const measured = {}
if (wanted.length > 0) {
  run(process.execPath, ['scripts/test.mjs', '--ci', ...wanted.map(compiledPath)])
  const times = readTimes()
  for (const path of wanted) measured[path] = Math.ceil(times.get(compiledPath(path)))
}
const plan = updatedPlan(readPlan(), files, measured)
writeFileSync(planPath, JSON.stringify(plan, undefined, 2))
pnpm(['exec', 'biome', 'format', '--write', planPath], { stdout: 'on failure' })
console.log(`always: ${secondsOf(plan.always)} of ${secondsMax.always} s`)
console.log(`others: ${secondsOf(plan.others)} s`)
