import { parseArgs } from 'node:util'
import { allStates, smallSettings } from './all-states.js'
import { bite } from './bite.js'
import { biteConditions, type ConditionFinding, searchConditions } from './conditions/search.js'
import { conditionRules } from './conditions/world.js'
import { biteHistory, type HistoryFinding, searchHistories } from './history/search.js'
import { historyRules } from './history/world.js'
import { type Finding, randomHistories } from './random-histories.js'
import { type Rule, rules } from './rules.js'
import { growingSchemes, hashScheme, searchVersions } from './versions.js'

const usage = `npm run -s model -- [options]

Looks for violations in the model of a strong partition (docs/internals/cluster/testing.md), by default with random histories.
Prints one JSON object per line. If it finds a violation, the exit code is 1.

  --histories N   default 10000
  --seed N        of the first history, default 1
  --all-states    goes through all states of some small settings
  --history       the model of the history (docs/internals/engine/history.md) instead; not with --all-states
  --conditions    the model of conditional writes in multi-master buckets instead; not with --all-states
  --versions      prints a violation for each way to make the versions of multi-master keys grow; the exit code is 1
                  if one has none
  --bite          leaves out one rule at a time; the exit code is 1 if that leads to no violation
  --without RULE  leaves out this rule, and prints a history with a violation; --bite lists the names
`

function refuse(reason: string): never {
  process.stderr.write(`${reason}\n\n${usage}`)
  process.exit(2)
}

function readOptions() {
  const flag = { type: 'boolean' } as const
  const text = { type: 'string' } as const
  try {
    return parseArgs({
      options: {
        histories: text,
        seed: text,
        without: text,
        'all-states': flag,
        bite: flag,
        history: flag,
        conditions: flag,
        versions: flag,
        help: flag,
      },
    }).values
  } catch (error) {
    return refuse((error as Error).message)
  }
}

type AnyFinding = Finding | HistoryFinding | ConditionFinding

function report(head: object, found: Partial<AnyFinding> = {}): void {
  const history = found.history?.map((step) => step.join(' ')).join(', ')
  console.log(JSON.stringify({ ...head, ...found, violation: found.violation ?? null, history }))
  if (found.violation !== undefined) process.exitCode = 1
}

const options = readOptions()
const histories = Number(options.histories ?? 10_000)
const seed = Number(options.seed ?? 1)
const without = options.without as Rule | undefined
/** Each checks the names of its own rules. */
const model: {
  rules: Record<string, number>
  bite(rule: string): AnyFinding | undefined
  search(seed: number, count: number): AnyFinding | undefined
} = options.history
  ? { rules: historyRules, bite: biteHistory, search: searchHistories }
  : options.conditions
    ? { rules: conditionRules, bite: biteConditions, search: searchConditions }
    : { rules, bite, search: randomHistories }
if (![histories, seed].every((number) => Number.isSafeInteger(number) && number > 0))
  refuse('--histories and --seed must be whole numbers above 0')
if (without !== undefined && !Object.hasOwn(model.rules, without)) refuse(`There is no rule '${without}'`)
if ([options.history, options.conditions, options['all-states']].filter(Boolean).length > 1)
  refuse('Use only one of --history, --conditions and --all-states')

if (options.help) process.stdout.write(usage)
else if (options.versions)
  for (const scheme of [hashScheme, ...growingSchemes]) {
    const found = searchVersions(scheme)
    console.log(
      JSON.stringify({ scheme: scheme.name, broken: found?.broken ?? null, history: found?.history.join(', ') }),
    )
    if (found === undefined) process.exitCode = 1
  }
else if (options.bite)
  for (const [name, rule] of Object.entries(model.rules)) {
    const violation = model.bite(name)?.violation ?? null
    console.log(JSON.stringify({ rule, without: name, violation }))
    if (violation === null) process.exitCode = 1
  }
else if (options['all-states']) for (const bounds of smallSettings) report({ bounds }, allStates(bounds, without))
else if (without !== undefined) report({ without }, model.bite(without))
else report({ histories, seed }, model.search(seed, histories))
