// What Caskade's other packages need of the engine. This entry promises nothing: any release may change it.

export * from './database/copy.js'
export { ClockJumps, hasAhead, isAheadOfClock, joinedSpans, withAhead } from './database/history/clock-lead-policy.js'
export { isCursorOf } from './database/history/cursor-format.js'
export { newTimelineId } from './database/history/kept-catalog.js'
export { aheadSince } from './database/history/stored-times.js'
export { cursorAfter, isEndOfTime } from './database/history/timeline-format.js'
export { begunAt, timelineAt, withTimeline } from './database/history/timeline-policy.js'
export * from './listing.js'
export * from './runtime.js'
export { kindOf, type Purpose, recordIs, recordKinds, tagIs } from './spaces.js'
