import { runBacklogGaps, runClockJumps, runOverlappingDamage } from './double-fault-histories.js'
import { inFile, type StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'

interface DoubleFault {
  readonly run: (seed: number, modules?: StrongModules) => void
  /** Deliberate bugs that the random scenarios of `run` must detect. */
  readonly bugs: Record<string, StrongBug>
}

const records = inFile('range-records.js')
const backlog = inFile('backlog.js')

export const doubleFaults: Record<string, DoubleFault> = {
  'two clock jumps in a row': {
    run: runClockJumps,
    bugs: {
      'a second jump is not reserved while the first is being synced': inFile('reserved-times.js')(
        'time > this.#next || ',
        '',
      ),
    },
  },

  'overlapping damaged ranges': {
    run: runOverlappingDamage,
    bugs: {
      'a source considers only its first damaged range': records(
        'rangesFrom(unrepaired, gte)',
        'rangesFrom(unrepaired.slice(0, 1), gte)',
      ),
      'an intact answer extends into a damaged range': records('? next.lt : next.gte', '? next.lt : lt'),
      'a damaged answer extends over intact keys': records('? next.lt : next.gte', '? lt : next.gte'),
      'a range within another one shortens it': inFile('key-ranges.js')('else if (last.lt < range.lt)', 'else'),
    },
  },

  'gaps in a backlog': {
    run: runBacklogGaps,
    bugs: {
      'a start joins the chunks on both sides of a gap': backlog('chain?.last.number !== before.number', '!chain'),
      'only the unreadable chunk is dropped': backlog(
        'this.#dropChunks(replica.partition, index + 1);',
        'prevIndexes.splice(index, 1); offsets.splice(index, 1);',
      ),
      'an unreadable chunk is offered again': backlog('replica.partition, index + 1', 'replica.partition, index'),
    },
  },
}
