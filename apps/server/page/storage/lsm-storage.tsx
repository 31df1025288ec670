import type { Storage } from '../../src/admin/live/update.js'
import { bytesText, countOf, countText, durationText } from '../../src/number-text.js'
import { Bar, Card, PropertyList } from '../parts/card.js'

export function LsmStorage({ storage: { details, cacheBytesMax } }: { storage: Storage }) {
  const stat = (name: string) => details[`lsm.${name}`]!
  const levels = Object.keys(details).flatMap((name) => /^lsm\.level(\d+)\.bytes$/.exec(name)?.[1] ?? [])
  const bytesOf = (level: string) => stat(`level${level}.bytes`)
  const lookups = stat('cache.hits') + stat('cache.misses')
  return (
    <>
      <Card
        title="Levels"
        hint="A write goes to the log first. A full part of the log becomes a sorted table in level 0. Compaction merges tables into deeper levels, and fills the deepest first."
      >
        <ol class="bars">
          <li>
            <span>Log</span>
            <span />
            <span>{countOf(stat('memtable.keys'), 'key')}</span>
          </li>
          {levels.map((level) => (
            <li key={level}>
              <span>Level {level}</span>
              <Bar part={bytesOf(level)} of={Math.max(...levels.map(bytesOf))} />
              {bytesOf(level) === 0 ? (
                <span class="hint">empty</span>
              ) : (
                <span>
                  {countOf(stat(`level${level}.tables`), 'table')}, {bytesText(bytesOf(level))}
                </span>
              )}
            </li>
          ))}
        </ol>
      </Card>
      <Card
        title="Compaction debt"
        hint="What compaction still has to merge. If it keeps growing, writes come faster than it can work, and the node slows them down."
      >
        <p>
          <span class="figure">{bytesText(stat('debtBytes'))}</span> to merge
        </p>
        <PropertyList
          properties={{
            Compactions: countText(stat('compactions')),
            'Merged so far': bytesText(stat('bytesCompacted')),
            'Writes have waited': durationText(stat('pausedMs')),
            'A byte is written': `${stat('amplification.write').toFixed(1)} times`,
            'A read looks in': `at most ${countOf(stat('amplification.read'), 'place')}`,
          }}
        />
      </Card>
      <Card title="Cache" hint="Blocks of tables that the node keeps in memory. The setting cache-bytes limits it.">
        <p>
          <span class="figure">{bytesText(stat('cache.bytes'))}</span> of {bytesText(cacheBytesMax)} in use
        </p>
        <div>
          <Bar part={stat('cache.bytes')} of={cacheBytesMax} />
          <p class="hint">
            {lookups === 0
              ? 'No read has needed it yet.'
              : `It had the block for ${countText((100 * stat('cache.hits')) / lookups)} % of ${countOf(lookups, 'read')}.`}
          </p>
        </div>
      </Card>
    </>
  )
}
