import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import {
  ChangeBody,
  JoinBody,
  JoinResponse,
  MaintenanceBody,
  MaintenanceResponse,
  MovesResponse,
  PlanResponse,
  ReplicasBody,
  ReplicasPlanResponse,
  ReplicationFactorResponse,
} from '../../admin/members/member-schema.js'
import type { Members } from '../../admin/members/members.js'
import { readJsonBody } from '../input/json-body.js'
import { NoQuery } from '../kv-schema.js'
import { jsonBody, jsonResult } from '../open-api/route-schema.js'

const description =
  'Responds once the cluster has committed the change, and the partitions move afterwards. The request is idempotent. ' +
  'With `dryRun`, it only returns the plan.'
const planned = 'The plan of what moves.'
const needsUpgrade = 'The request needs a finished upgrade of the cluster.'

/** Registers the routes that `caskade node` and `caskade replicas` use. */
export function memberRoutes(members: Members): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/cluster/changes',
      {
        schema: {
          operationId: 'changeMembers',
          tag: 'Cluster',
          summary: 'Drain, refill or remove nodes',
          description,
          querystring: NoQuery,
          requestBody: jsonBody(ChangeBody),
          responses: { 200: jsonResult(planned, PlanResponse) },
        },
      },
      (request) => members.change(readJsonBody(request, ChangeBody)),
    )

    app.post(
      '/api/v1/cluster/maintenance',
      {
        schema: {
          operationId: 'setMaintenance',
          tag: 'Cluster',
          summary: 'Postpone re-replication while nodes are down for maintenance',
          querystring: NoQuery,
          requestBody: jsonBody(MaintenanceBody),
          responses: { 200: jsonResult('When the maintenance ends.', MaintenanceResponse), 409: needsUpgrade },
        },
      },
      (request) => members.maintenance(readJsonBody(request, MaintenanceBody)),
    )

    app.get(
      '/api/v1/cluster/replicas',
      {
        schema: {
          operationId: 'getReplicationFactor',
          tag: 'Cluster',
          summary: 'Get the replication factor',
          responses: { 200: jsonResult('The replication factor.', ReplicationFactorResponse) },
        },
      },
      () => members.replicas(),
    )

    app.post(
      '/api/v1/cluster/replicas',
      {
        schema: {
          operationId: 'setReplicationFactor',
          tag: 'Cluster',
          summary: 'Change the replication factor',
          description,
          querystring: NoQuery,
          requestBody: jsonBody(ReplicasBody),
          responses: { 200: jsonResult(planned, ReplicasPlanResponse), 409: needsUpgrade },
        },
      },
      (request) => members.changeReplicas(readJsonBody(request, ReplicasBody)),
    )

    app.get(
      '/api/v1/cluster/moves',
      {
        schema: {
          operationId: 'getRebalancing',
          tag: 'Cluster',
          summary: 'Get the progress of rebalancing',
          responses: { 200: jsonResult('The moves that remain.', MovesResponse) },
        },
      },
      () => members.moves(),
    )

    app.post(
      '/api/v1/cluster/join',
      {
        schema: {
          operationId: 'joinCluster',
          tag: 'Cluster',
          summary: 'Make this node join a cluster',
          description: 'The node must be standalone, and must never have been written to.',
          querystring: NoQuery,
          requestBody: jsonBody(JoinBody),
          responses: { 200: jsonResult('The node has joined.', JoinResponse) },
        },
      },
      (request) => members.join(readJsonBody(request, JoinBody)),
    )
  }
}
