import type { Closure } from '../../backup/closure-policy.js'

const dataRoutes = /^\/api\/v1\/(?:kv|transactions|collections|explain|changes|checkpoint|indexes\/:name\/)/
const settingsRoutes = /^\/api\/v1\/(?:buckets|indexes)/
const writeRoutes = /^\/api\/v1\/(?:kv\/(?::key|batch\/write|batch\/clear)|transactions)$/

const isRead = (method: string): boolean => method === 'GET' || method === 'HEAD'

export const writesRecords = (method: string, route: string): boolean => !isRead(method) && writeRoutes.test(route)

/** Whether a closed node refuses this request. It still reports its status, and lets members and users change. */
export const isClosedRoute = ({ allowsReads }: Pick<Closure, 'allowsReads'>, method: string, route: string): boolean =>
  allowsReads ? writesRecords(method, route) : dataRoutes.test(route) || (!isRead(method) && settingsRoutes.test(route))
