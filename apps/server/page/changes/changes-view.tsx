import type { HistoryStatus } from '@caskade/engine'
import { useState } from 'preact/hooks'
import { bytesText, durationText } from '../../src/number-text.js'
import { readHistory, switchHistory } from '../api/history.js'
import type { LiveState } from '../live.js'
import { useLogin } from '../login/permissions.js'
import { Card, ErrorNotice, Tiles } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { useKept } from '../shared-state.js'
import { useRequest } from '../use-request.js'
import { ChangeList } from './change-list.js'

const mergeHint =
  ' A row of a multi-master key shows its state shortly after a write, so quick writes may merge into one row, and a state may repeat.'

export function ChangesView({ live }: { live: LiveState }) {
  const maySwitch = useLogin().maySwitchHistory
  const [toggleCount, setToggleCount] = useState(0)
  const { value: history, error } = useRequest(
    readHistory,
    [Math.floor(live.at / 2000), toggleCount],
    useKept<HistoryStatus | undefined>('history', undefined),
  )
  const reload = () => setToggleCount((count) => count + 1)
  if (history === undefined) return <ErrorNotice text={error} />
  if (!history.isOn)
    return (
      <Card title="History is off" hint="With history, programs can follow every write, and resume where they stopped.">
        <div class="row">
          {maySwitch && (
            <ConfirmButton
              label="Switch on"
              variant="primary"
              title="Switch the history on"
              consequence="Each write is then stored twice, for a day and in up to 4 GiB on each node. Earlier releases cannot open the data any more."
              action={() => switchHistory(true)}
              onDone={reload}
            />
          )}
        </div>
      </Card>
    )
  return (
    <>
      <Tiles
        tiles={[
          ['Kept', durationText(history.keptMs), `of at most ${durationText(history.keepMs)}`],
          ['Disk of this node', bytesText(history.bytes), `of at most ${bytesText(history.bytesMax)}`],
        ]}
      />
      <Card
        title="Changes"
        hint={`The writes since you opened this list, newest first.${history.multiMaster ? mergeHint : ''}`}
        actions={
          maySwitch && (
            <ConfirmButton
              label="Switch off"
              title="Switch the history off"
              consequence="It is removed, and all its readers get an error."
              action={() => switchHistory(false)}
              onDone={reload}
            />
          )
        }
      >
        <ChangeList storeAheadMs={live.storeAheadMs ?? 0} />
      </Card>
    </>
  )
}
