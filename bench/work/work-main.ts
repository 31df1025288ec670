import { join } from 'node:path'
import { builtCommit, commitNamed } from '@caskade/server/processes'
import { root } from '../report/results.js'
import { option, rounded, startBench } from '../runner/index.js'
import { changesBetween } from './comparison.js'
import { labelOf, totalOf } from './function-work.js'
import { allRows, rowsMatching } from './rows.js'
import { measureBuild } from './work-run.js'

/** A function that changes by fewer tokens per key is not listed. */
const changeMin = 0.5

const { options, report, progress, save, refuse } = startBench('work', {
  against: option.text('', 'a commit to build and compare with'),
  rows: option.text('', 'names of rows, or words of them, with commas: one,strong-any,lww-leader-set,p16'),
  functions: option.count(3, 'to list for each row: the most expensive, or those that grew and shrank most', 0),
  keys: option.count(10_000, 'that the nodes store', 100, 20_000),
  requests: option.count(80, 'or pipelines or batches in each of the three rounds of a row', 1, 160),
})

const chosen = (options.rows === '' ? [] : options.rows.split(',')).flatMap((words) => {
  const matching = rowsMatching(words)
  if (matching.length > 0) return matching
  return refuse(`--rows takes names or words of ${allRows.map(({ name }) => name).join(', ')}, not "${words}"`)
})
const rows = allRows.filter((row) => chosen.length === 0 || chosen.includes(row))
const commit = options.against === '' ? undefined : commitNamed(options.against)
if (options.against !== '' && commit === undefined)
  refuse(`--against takes a commit in the git history of this checkout, not "${options.against}"`)

const measure = (server: string, build: string) =>
  measureBuild(server, rows, options, (setup) => progress(`measuring ${build}: ${setup}`))

if (commit !== undefined) progress(`building ${commit}, unless .tools/releases has it`)
const other = commit === undefined ? undefined : await builtCommit(commit)
const found = await measure(join(root, 'apps/server'), 'this checkout')
const foundBefore = other === undefined ? undefined : await measure(other, commit!)

for (const [row, work] of found) {
  const [bench, total, before] = [row.name, totalOf(work), foundBefore?.get(row)]
  const compared = before && { tokensBefore: rounded(totalOf(before), 1), times: rounded(total / totalOf(before), 3) }
  report({ bench, tokens: rounded(total, 1), ...compared })
}

for (const [row, work] of found) {
  const [bench, before] = [row.name, foundBefore?.get(row)]
  if (before === undefined) {
    for (const each of work.slice(0, options.functions))
      report({ bench, function: labelOf(each), ownTokens: rounded(each.tokens, 1) })
    continue
  }
  const changes = changesBetween(before, work)
  const grown = changes.filter((change) => change.after - change.before >= changeMin)
  const shrunk = changes.filter((change) => change.before - change.after >= changeMin).reverse()
  for (const [field, list] of Object.entries({ grew: grown, shrank: shrunk }))
    for (const change of list.slice(0, options.functions)) {
      const [by, to] = [rounded(Math.abs(change.after - change.before), 1), rounded(change.after, 1)]
      report({ bench, [field]: change.label, by, to })
    }
}

save({ keys: options.keys, requests: options.requests })
