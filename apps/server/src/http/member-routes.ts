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
} from '../admin/members/member-schema.js'
import type { Members } from '../admin/members/members.js'
import { jsonBody, readJsonBody } from './json-body.js'
import { NoQuery, responseSchemas } from './kv-schema.js'

/** Registers the routes that `caskade node` and `caskade replicas` use. */
export function memberRoutes(members: Members): FastifyPluginAsyncTypebox {
  return async (app) => {
    app.post(
      '/api/v1/cluster/changes',
      {
        schema: {
          summary: 'Drain or remove nodes, or ask what a change of the nodes would move',
          description: 'Answers when the cluster has agreed. The partitions move afterwards. It may be repeated.',
          querystring: NoQuery,
          body: jsonBody(ChangeBody),
          response: responseSchemas(PlanResponse, [400, 415, 503]),
        },
      },
      (request) => members.change(readJsonBody(request, ChangeBody)),
    )

    app.post(
      '/api/v1/cluster/maintenance',
      {
        schema: {
          summary: 'For a time, make no new copies of the partitions of these nodes if they are dead',
          querystring: NoQuery,
          body: jsonBody(MaintenanceBody),
          response: responseSchemas(MaintenanceResponse, [400, 409, 415, 503]),
        },
      },
      (request) => members.maintenance(readJsonBody(request, MaintenanceBody)),
    )

    app.get(
      '/api/v1/cluster/replicas',
      { schema: { summary: 'The replication factor', response: responseSchemas(ReplicationFactorResponse, [503]) } },
      () => members.replicas(),
    )

    app.post(
      '/api/v1/cluster/replicas',
      {
        schema: {
          summary: 'Change the replication factor, or ask what that would move',
          description: 'Answers when the cluster has agreed. The partitions move afterwards. It may be repeated.',
          querystring: NoQuery,
          body: jsonBody(ReplicasBody),
          response: responseSchemas(ReplicasPlanResponse, [400, 409, 415, 503]),
        },
      },
      (request) => members.changeReplicas(readJsonBody(request, ReplicasBody)),
    )

    app.get(
      '/api/v1/cluster/moves',
      { schema: { summary: 'How far the partitions have moved', response: responseSchemas(MovesResponse, []) } },
      () => members.moves(),
    )

    app.post(
      '/api/v1/cluster/join',
      {
        schema: {
          summary: 'Make this node, which is alone and was never written to, join a cluster',
          querystring: NoQuery,
          body: jsonBody(JoinBody),
          response: responseSchemas(JoinResponse, [400, 415]),
        },
      },
      (request) => members.join(readJsonBody(request, JoinBody)),
    )
  }
}
