import { useEffect, useState } from 'preact/hooks'
import { bytesText, clockText, durationText } from '../../src/number-text.js'
import { type Change, followChanges, readHistory, switchHistory } from '../api.js'
import type { LiveState } from '../live.js'
import { usePermission } from '../login.js'
import { Card, ErrorNotice, Tiles } from '../parts/card.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { KeyText } from '../parts/visible-text.js'
import { linkTo } from '../route.js'
import { useRequest } from '../use-request.js'

const shownMax = 50

export function ChangesView({ live }: { live: LiveState }) {
  const maySwitch = usePermission('maySwitchHistory')
  const [toggleCount, setToggleCount] = useState(0)
  const { value: history, error } = useRequest(readHistory, [Math.floor(live.at / 2000), toggleCount])
  const switchTo = (isOn: boolean) => () => switchHistory(isOn).then(() => setToggleCount(toggleCount + 1))
  if (history === undefined) return <ErrorNotice text={error} />
  if (!history.isOn)
    return (
      <Card title="History is off" hint="With history, programs can follow every write, and resume where they stopped.">
        <div class="row">
          {maySwitch && (
            <ConfirmButton
              label="Switch on"
              variant="primary"
              question="Switch the history on?"
              consequence="Each write is then stored twice, for a day and in up to 4 GiB on each node. Earlier releases cannot open the data any more."
              action={switchTo(true)}
            />
          )}
        </div>
      </Card>
    )
  const multiMaster = history.multiMaster !== undefined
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
        hint={`Writes ${multiMaster ? '' : 'to strong buckets '}from now on. The newest come first. Under load, some are left out.`}
        actions={
          maySwitch && (
            <ConfirmButton
              label="Switch off"
              question="Switch the history off?"
              consequence="It is removed, and all its readers get an error."
              action={switchTo(false)}
            />
          )
        }
      >
        <NewChanges multiMaster={multiMaster} />
      </Card>
    </>
  )
}

function NewChanges({ multiMaster }: { multiMaster: boolean }) {
  const [prefix, setPrefix] = useState('')
  const [isPaused, setPaused] = useState(false)
  const [changes, setChanges] = useState<Change[]>([])
  const [status, setStatus] = useState('')
  useEffect(() => setChanges([]), [prefix])
  useEffect(() => {
    if (isPaused) return
    const controller = new AbortController()
    const add = (more: Change[]) => setChanges((before) => [...more.toReversed(), ...before].slice(0, shownMax))
    void followChanges(prefix, multiMaster, shownMax, controller.signal, add, setStatus)
    return () => controller.abort()
  }, [prefix, multiMaster, isPaused])
  return (
    <>
      <div class="row">
        <input
          type="search"
          aria-label="Prefix"
          placeholder="The start of a key"
          autocapitalize="off"
          spellcheck={false}
          value={prefix}
          onInput={({ currentTarget }) => setPrefix(currentTarget.value)}
        />
        <button type="button" onClick={() => setPaused(!isPaused)}>
          {isPaused ? 'Go on' : 'Pause'}
        </button>
      </div>
      <p class="hint" role="status">
        {isPaused ? 'Paused.' : status}
      </p>
      <ol class="divided">
        {changes.map(({ cursor, type, key, value, siblingCount }) => (
          <li key={cursor} class="row">
            <span class="hint">{clockText(Number.parseInt(cursor, 10))}</span>
            <span class={type === 'put' ? 'badge' : 'badge warning'}>{type}</span>
            {key !== undefined && (
              <a href={linkTo('keys', key)}>
                <KeyText of={key} />
              </a>
            )}
            {value !== undefined && <code>{value}</code>}
            {siblingCount !== undefined && <span class="badge warning">{siblingCount} siblings</span>}
          </li>
        ))}
      </ol>
    </>
  )
}
