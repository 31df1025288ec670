import type { PausedMember } from '@caskade/cluster/internal'
import type { SpacePlan } from '@caskade/cluster/internal/changes'
import { bytesText } from '../number-text.js'
import { nodeNames } from './node-names.js'

export const pauseAdvice =
  'Free space or enlarge the disk, and the copying resumes automatically. ' +
  'Or add nodes, or revert the membership change.'

/** Says for each node why the copies to it are paused. */
export const pauseMessages = (paused: readonly PausedMember[] = []): string[] =>
  paused.map(
    ({ node, freeBytes, headroomBytes }) =>
      `Copies to node ${node} are paused for lack of disk space: it has ${bytesText(freeBytes)} free, ` +
      `and keeps ${bytesText(headroomBytes)} for clients' writes.`,
  )

/** Says why copies are paused and what to do, or nothing if none are. */
export const pauseSummary = (paused: readonly PausedMember[] = []): string[] =>
  paused.length === 0 ? [] : [...pauseMessages(paused), pauseAdvice]

/** Warns of the disks that an accepted plan is likely to outgrow, and of those that it could not check. */
export const spaceMessages = ({ shortages, unchecked }: SpacePlan): string[] => [
  ...shortages.map(
    ({ nodes, neededBytes, freeBytes }) =>
      `Copies to ${nodeNames(nodes)} will pause for lack of disk space: ` +
      `they need ${bytesText(neededBytes)} free, and there are ${bytesText(freeBytes)}.`,
  ),
  ...(unchecked.length === 0 ? [] : [`The disk space of ${nodeNames(unchecked)} is unknown, and was not checked.`]),
]
