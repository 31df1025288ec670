import type { TSchema } from 'typebox'
import { Type } from '../../schema-type.js'
import type { ResponseHeader, Tag } from './open-api-components.js'

/* What a route declares for the OpenAPI document, besides Fastify's `params`, `querystring` and `headers`. */

/** Schemas by media type. The schema of a stream describes one line or event. */
export type Content = Readonly<Record<string, TSchema>>

export interface RouteResponse {
  readonly description: string
  readonly content?: Content
  readonly headers?: readonly ResponseHeader[]
}

declare module 'fastify' {
  interface FastifySchema {
    /** The method name in generated clients. A route without one is not part of the document. */
    operationId?: string
    tag?: Tag
    summary?: string
    description?: string
    requestBody?: Content
    isBodyOptional?: boolean
    /**
     * The responses by status, without the errors that `open-api.ts` adds to all routes of a kind. A string describes
     * an error response.
     */
    responses?: Readonly<Record<number, RouteResponse | string>>
    /** Headers that any of `responses` may have. */
    responseHeaders?: readonly ResponseHeader[]
  }
}

export const RawBytes = Type.String({ format: 'binary' })
export const SuccessResult = Type.Object({ success: Type.Literal(true) }, { title: 'SuccessResult' })

export const jsonBody = (schema: TSchema): Content => ({ 'application/json': schema })

export const jsonResult = (description: string, schema: TSchema): RouteResponse => ({
  description,
  content: jsonBody(schema),
})
