/*
 * `@caskade/server/verify`: the workloads and checks of `caskade verify`, for programs that inject faults themselves.
 */
export { NodeClient } from '../client/node-client.js'
export { HttpConnections } from './http-connections.js'
export type { LateRequest, Target, TargetNode } from './load.js'
export { succeedsWithin } from './load.js'
export type { Availability } from './partition-load.js'
export { RespConnections } from './resp-connections.js'
export { type Verdict, Verification } from './verification.js'
