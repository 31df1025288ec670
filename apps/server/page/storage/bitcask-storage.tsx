import type { Storage } from '../../src/admin/live/update.js'
import { bytesText, countText, durationText } from '../../src/number-text.js'
import { Card, PropertyList } from '../parts/card.js'

export function BitcaskStorage({ storage: { details } }: { storage: Storage }) {
  const stat = (name: string) => details[`bitcask.${name}`]!
  return (
    <Card
      title="Data files"
      hint="Bitcask has no levels and no cache. An index in memory points at each record, and merges remove the records that were overwritten or deleted."
    >
      <p>
        <span class="figure">{bytesText(Math.max(0, stat('recordBytes') - stat('liveBytes')))}</span> for merges to
        remove
      </p>
      <PropertyList
        properties={{
          Files: countText(stat('files')),
          'Index in memory': bytesText(stat('keydir.bytes')),
          Merges: countText(stat('merges')),
          'Writes have waited': durationText(stat('pausedMs')),
        }}
      />
    </Card>
  )
}
