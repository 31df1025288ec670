import type { HistoryStatus } from '@caskade/engine'
import { requestJson, requestText, streamLines } from './request.js'

export const readHistory = (): Promise<HistoryStatus> => requestJson('GET', 'api/v1/history')

export async function switchHistory(isOn: boolean): Promise<string> {
  await requestText(isOn ? 'PUT' : 'DELETE', 'api/v1/history', isOn ? { body: '{}' } : {})
  return `Switched the history ${isOn ? 'on' : 'off'}.`
}

/** Yields the NDJSON lines of the changes after the cursor `since`, or from now on. */
export const streamChanges = (
  prefix: string,
  since: string | undefined,
  signal: AbortSignal,
): AsyncIterable<string[]> =>
  streamLines(`api/v1/changes?${new URLSearchParams({ prefix, ...(since && { since }) })}`, signal)
