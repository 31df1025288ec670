import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The first argument of a call that logs an event, the `name` of an engine event, and the engine's table of names. */
const eventArguments = [
  /(?<!\b(?:console|Math|function)[. ])\b(?:event|log|httpLog|logEvent|onWarning|warn)(?:\?\.)?\(\s*([^,)]*[,)])/g,
  /\bretryLater\(error, ([^)]*\))/g,
  /\blevel: [^,]+,\s+name: ([^,]+,)/g,
  /\bconst transientErrorEvents\b.*\{([^}]*)\}/g,
]

/** Returns the event names in a source text. An event must be logged with a literal name, or a choice of them. */
export const eventsIn = (source: string): string[] =>
  eventArguments.flatMap((pattern) =>
    [...source.replace(/^\s*(\/\/|\/?\*).*$/gm, '').matchAll(pattern)].flatMap(([, argument]) =>
      Array.from(argument!.matchAll(/(?<=^|[?:] )['`]([^'`]+)['`](?= :|[,)])/g), ([, name]) => name!),
    ),
  )

/** Returns the names of all events that the source of a node can log, sorted. */
export function loggedEvents(root: string): string[] {
  const paths = globSync('{packages/engine,packages/cluster,apps/server}/src/**/*.ts', {
    cwd: root,
    exclude: ['**/*.{test,bench}.ts', '**/{testing,cli}/**'],
  })
  return [...new Set(paths.flatMap((path) => eventsIn(readFileSync(join(root, path), 'utf8'))))].sort()
}
