import { type Finding, randomHistories, violationOf } from './random-histories.js'
import type { Rule } from './rules.js'
import type { Step } from './steps.js'
import { newWorld } from './world.js'

const each = (step: string, from: number, to: number[]) => to.map((id) => `${step} ${from} ${id}, pass`).join(', ')
const elect = (leader: number, term: number, ...others: number[]) =>
  `takeUp ${leader} ${term}, ${each('ask', leader, others)}`
const copy = (leader: number, ...others: number[]) => each('append', leader, others)
/** Of three owners, node 1 becomes the leader with the help of node 2, and commits its first entry. */
const failover = `row 1 0 1 2, ${elect(1, 2, 2)}, ${copy(1, 2)}`
/** Node 0 leads term 3. Its second entry is of term 1, that of node 1 is of term 2. */
const twoTails = `write 0, row 1 0 1 2, ${elect(1, 2, 2)}, row 0 0 1 2, ${elect(0, 3, 2)}`
const wait = 'tick, tick, tick'

/** Histories that chance seldom finds: the number of owners, and the steps. Node 0 has the only slow clock. */
const exactHistories: Partial<Record<Rule, readonly [number, string]>> = {
  'promise-survives-restart': [3, `row 1 0 1 2, ${elect(1, 2, 2)}, restart 2, write 0, ${copy(0, 2)}, ${copy(1, 2)}`],
  'promise-outlives-data': [
    2,
    `row 0 0, takeUp 0 2, settle, row 0 0, row 1 0 1, ${elect(1, 4, 0)}, ${copy(1, 0)}, settle,
    row 1 1, takeUp 1 5, settle, drop 0 5, takeUp 0 3`,
  ],
  'one-owner-at-a-time': [3, 'row 0 0, heal 0'],
  'compare-all-unsettled-rows': [3, 'row 0 0 1, row 0 0, heal 0'],
  'owners-may-change-back': [2, 'row 0 0, takeUp 0 2, settle, row 0 0 1, heal 1'],
  'no-drop-for-old-row': [
    2,
    `row 0 0, takeUp 0 2, settle, row 0 0 1, takeUp 0 3, ${copy(0, 1)}, drop 1 2, settle, row 0 0 1, row 1 1, row 1 1,
    takeUp 1 6`,
  ],
  'new-term-after-restart': [5, `write 0, ${copy(0, 1)}, powerCut 0 1, ${elect(0, 1, 2, 3, 4)}, ${copy(0, 2, 3, 1)}`],
  'promise-waits-for-lease': [3, `beat 0 2, pass, ${failover}`],
  'promise-waits-after-start': [3, `beat 0 2, pass, restart 2, ${failover}`],
  'promise-syncs-journal': [
    3,
    `write 0, ${copy(0, 2)}, row 1 0 1 2, takeUp 1 2, ask 1 2, pass 2, delay 0, powerCut 2 1, resend 0, pass`,
  ],
  'sync-new-term': [3, `${twoTails}, ${copy(0, 2)}, powerCut 0 2, powerCut 2 2, heal -1`],
  'acknowledge-only-compared': [
    3,
    `write 0, row 1 0 1 2, ${elect(1, 2, 2)}, append 1 0 0 1, pass, row 0 0 1 2, ${elect(0, 3, 2)}`,
  ],
  'acknowledgement-names-term': [
    5,
    `write 0, write 0, append 0 1, pass 1, delay 0, row 2 0 1 2 3 4, ${elect(2, 2, 3, 4)},
    ${copy(2, 3, 4)}, row 0 0 1 2 3 4, ${elect(0, 3, 3, 4)}, resend 0, pass, ${copy(0, 3)},
    row 4 0 1 2 3 4, ${elect(4, 4, 1, 2)}`,
  ],
  'count-only-own-term': [3, `${twoTails}, append 0 2 0 2, pass, row 1 0 1 2, ${elect(1, 4, 2)}`],
  'lease-from-question': [3, `beat 0 2, pass 1, delay 0, ${wait}, ${failover}, resend 0, pass`],
  'lease-allows-for-drift': [3, `beat 0 2, pass, tick, tick, ${failover}`],
  'waiting-read-needs-lease': [
    3,
    `write 0, append 0 1, pass 1, delay 0, ${failover}, read 0, endTurn 0, resend 0, pass`,
  ],
  'kept-read-needs-later-entry': [3, `${failover}, read 0, ${copy(1, 0)}`],
  'stop-before-release': [3, `beat 0 2, pass, row 1 0 1 2, release 0 2, pass, ${elect(1, 2, 2)}, ${copy(1, 2)}`],
  'whole-only-by-new-message': [
    3,
    `append 0 2, delay 0, write 0, ${copy(0, 2)}, powerCut 2 1, resend 0, pass, ${wait}, ${failover}`,
  ],
  'whole-only-with-forgotten-entries': [
    3,
    `powerCut 2 1, hello 2 0, pass, append 0 2, delay 0, pass, write 0, ${copy(0, 2)}, damage 2, resend 0, pass,
    ${wait}, ${failover}`,
  ],
  'whole-only-after-report': [
    3,
    `write 0, ${copy(0, 1)}, powerCut 0 1, powerCut 1 1, ${wait}, row 0 0 1 2, ${elect(0, 2, 1, 2)},
    hello 1 0, pass, append 0 1, pass 1, row 1 0 1 2, ${elect(1, 3, 2)}`,
  ],
  'damaged-journal-keeps-records': [3, `write 0, ${copy(0, 1)}, damageJournal 0, damageJournal 1, heal -1`],
  'block-entry-follows-own-term': [
    3,
    `write 0, row 1 0 1 2, ${elect(1, 2, 2, 0)}, ${copy(1, 2)}, write 1, block 1 0, pass, notice 1 0, pass`,
  ],
  'block-answer-names-boot': [
    3,
    `write 0, block 0 1, pass 1, delay 0, restart 0, ${wait}, row 0 0 1 2, ${elect(0, 2, 2)}, ${copy(0, 2)},
    write 0, block 0 1, resend 0, pass, row 1 0 1 2, ${elect(1, 3, 2)}, ${copy(1, 2)}`,
  ],
  'block-answer-counts-in-its-term': [
    5,
    `write 0, write 0, block 0 1 2, pass, block 0 1 3, pass 1, delay 0, row 2 0 1 2 3 4, ${elect(2, 2, 3, 4)},
    ${copy(2, 3, 4)}, row 0 0 1 2 3 4, ${elect(0, 3, 3, 4)}, resend 0, pass, ${copy(0, 3)},
    row 4 0 1 2 3 4, ${elect(4, 4, 1, 2)}`,
  ],
  'notice-names-boot': [
    5,
    `write 0, block 0 1, pass, restart 0, ${wait}, row 2 0 1 2 3 4, ${elect(2, 2, 3, 4)}, ${copy(2, 3, 4)},
    row 0 0 1 2 3 4, ${elect(0, 3, 3, 4)}, write 0, ${copy(0, 3, 4)}, write 0, block 0 3, notice 0 1, pass`,
  ],
}

function parseStep(text: string): Step {
  const [name, ...rest] = text.trim().split(' ')
  return [name as Step[0], ...rest.map(Number)]
}

/** A history that has a violation without the rule, and none with it. */
export function bite(rule: Rule): Finding | undefined {
  const found = exactHistory(rule) ?? randomHistories(1, 5000, rule)
  return found && violationOf(newWorld(found.setting, undefined), found.history) === undefined ? found : undefined
}

function exactHistory(rule: Rule): Finding | undefined {
  if (exactHistories[rule] === undefined) return undefined
  const [replicaCount, text] = exactHistories[rule]
  const setting = { rates: [2, 3, 3, 3, 3].slice(0, replicaCount), owners: replicaCount }
  const history = text.split(',').map(parseStep)
  const violation = violationOf(newWorld(setting, rule), history)
  return violation === undefined ? undefined : { violation, setting, history }
}
