/**
 * What the port offers, as an OpenAPI 3.1 document. The tests compare it with the routes and check answers against it.
 *
 * Not here: schemas of what is in answers (openapi-schemas.ts).
 */
import { version } from '../../base/index.ts'
import { syncMessage } from '../sync/peer-address.ts'
import { envelopeLines, envelopes, eventStream } from './media-type.ts'
import { ref, schemas } from './openapi-schemas.ts'

const json = 'application/json'
const ndjson = 'application/x-ndjson'

const content = (schema: object, type = json) => ({ [type]: { schema } })
const answer = (description: string, schema: object) => ({ description, content: content(schema) })
const error = (description: string) => answer(description, ref('Error'))
const query = (name: string, description: string, schema: object) => ({ name, in: 'query', description, schema })
const path = (name: string, description: string) => ({
  name,
  in: 'path',
  required: true,
  description,
  schema: { type: 'string' },
})

const name = path('name', 'The database.')
const unknown = { 404: error('The database does not exist.') }
const refused = {
  401: error('The token is missing or unknown.'),
  403: error('The token lacks the scope, or the origin is not allowed.'),
}
const common = { ...refused, ...unknown, 400: error('Invalid parameter.') }
const limit = query(
  'limit',
  'Maximum number of results. A page of events holds at most 4 MiB of values, or a single event.',
  {
    type: 'integer',
    minimum: 1,
    maximum: 10_000,
    default: 1_000,
  },
)
const millisOrText = { oneOf: [{ type: 'integer' }, { type: 'string', format: 'date-time' }] }
const notModified = { 304: { description: 'Not modified: If-None-Match matches the entity tag.' } }

const settings = { requestBody: { content: content(ref('Settings')) } }
const made = {
  201: answer('Created.', ref('Database')),
  409: error('Already exists.'),
  413: error('The schema is too large.'),
  415: error('The settings are not JSON.'),
  ...refused,
  400: error('The name or schema is invalid, or the name is reserved.'),
}

const appended = {
  summary: 'Append events; responds once they are durable',
  parameters: [
    name,
    query('key', 'ULID, if the body is a single event.', ref('Key')),
    query('at', 'Event time, if the body is a single event.', millisOrText),
  ],
  requestBody: {
    required: true,
    content: {
      [json]: { schema: { description: 'An array appends one event per element. Any other value is one event.' } },
      [ndjson]: { schema: { type: 'string', description: 'One event per line, in a stream of any length.' } },
      [envelopes]: { schema: { oneOf: [ref('Envelope'), { type: 'array', items: ref('Envelope') }] } },
      [envelopeLines]: { schema: { type: 'string', description: 'One envelope per line.' } },
      '*/*': { schema: { type: 'string', format: 'binary', description: 'The raw body is one event.' } },
    },
  },
  responses: {
    ...common,
    201: answer('The event keys, in body order.', ref('Keys')),
    400: error('A key is malformed, or a value is not JSON or fails the schema.'),
    409: error('A key already has a different value. The rejected value is recorded as a conflict.'),
    413: error('An event or the body is too large.'),
    415: error('The content type is missing or is a form type.'),
  },
}

const feed = {
  summary: 'Read the change feed, events by key (keys), or an event-time range (from, to)',
  parameters: [
    name,
    query('lc', 'Last change seen: "next" or "cursor" from an earlier response.', { type: 'string', default: '0' }),
    limit,
    query('wait', 'Seconds to wait for new data.', { type: 'integer', minimum: 0, maximum: 60 }),
    query('keys', 'At most 1,000 comma-separated keys. Request those in the response\'s "rest" next.', {
      type: 'string',
    }),
    query('from', 'Start time, inclusive.', millisOrText),
    query('to', 'End time, exclusive.', millisOrText),
    query(
      'afterKey',
      'Continue a range after this key. Take it from the response, or follow the "next" link.',
      ref('Key'),
    ),
    query('reverse', 'Newest first.', { enum: ['true', 'false'] }),
    {
      name: 'last-event-id',
      in: 'header',
      description: 'The position at which a stream resumes.',
      schema: { type: 'string' },
    },
  ],
  responses: {
    ...common,
    ...notModified,
    200: {
      description: 'Events.',
      content: {
        ...content({ anyOf: [ref('Page'), ref('Bulk'), ref('Range')] }),
        ...content(
          {
            type: 'string',
            description:
              'One event per line. With keys, request those after the last line until the response is empty.',
          },
          ndjson,
        ),
        ...content({ type: 'string', description: 'One event per message, with its position as the id.' }, eventStream),
      },
    },
    406: error('None of the accepted types is available.'),
    409: error('The position belongs to another store or incarnation, or has not been reached.'),
  },
}

const oneEvent = {
  get: {
    summary: "Read one event's value, as appended",
    parameters: [name, path('key', 'ULID of the event.')],
    responses: {
      ...common,
      ...notModified,
      200: { description: 'The value, with its content type.', content: content({ format: 'binary' }, '*/*') },
      404: error('The database or event does not exist.'),
      410: error('The value was erased.'),
    },
  },
}

const erased = {
  summary: 'Erase values; sync propagates the erasure',
  parameters: [
    name,
    { ...query('keys', 'At most 1,000 keys, separated by commas.', { type: 'string' }), required: true },
  ],
  responses: { ...common, 204: { description: 'Erased.' } },
}

const view = path('view', 'The view.')
const unknownView = { 404: error('The database or view does not exist, or the key has no events.') }
const seen = {
  summary: 'Read a view',
  parameters: [
    name,
    view,
    query('key', 'Read this key only.', { type: 'string' }),
    query('at', 'As of this event time, inclusive.', millisOrText),
    query('lc', 'As of this position.', { type: 'string' }),
    query('from', 'List entries starting at this key.', { type: 'string' }),
    query('behind', 'List entries after this key.', { type: 'string' }),
    limit,
  ],
  responses: {
    ...common,
    ...notModified,
    ...unknownView,
    200: answer('The value of an unkeyed view or of one key; otherwise the entries.', {
      anyOf: [ref('ViewValue'), ref('ViewEntries')],
    }),
    409: error('The position is not in this store, or the view has failed.'),
    503: error('The view is being built.'),
  },
}
const ownView = {
  get: seen,
  put: {
    summary: 'Add a view or a new version of it',
    parameters: [name, view],
    requestBody: { required: true, content: content(ref('ViewDefinition')) },
    responses: {
      ...common,
      200: answer('Already exists.', ref('View')),
      201: answer('The build has started.', ref('View')),
      400: error('The definition is invalid.'),
      409: error('The version exists with a different definition.'),
      413: error('The definition is too large.'),
      415: error('The definition is not JSON.'),
    },
  },
  delete: {
    summary: 'Delete a view',
    parameters: [name, view],
    responses: { ...common, ...unknownView, 204: { description: 'Deleted.' } },
  },
}
const viewChanges = {
  get: {
    summary: "Read a view's changed keys and their current values",
    parameters: [name, view, query('after', 'Number of the last change seen.', { type: 'integer', minimum: 0 }), limit],
    responses: {
      ...common,
      ...notModified,
      ...unknownView,
      200: {
        description: 'Changes.',
        content: {
          ...content(ref('ViewChanges')),
          ...content(
            { type: 'string', description: 'One change per message, with its number as the id.' },
            eventStream,
          ),
        },
      },
      406: error('None of the accepted types is available.'),
    },
  },
}

const bytes = { type: 'string', format: 'binary' }
const synced = {
  get: {
    summary: 'List sync peers, or upgrade to a WebSocket for the sync protocol',
    parameters: [name],
    responses: { ...common, ...notModified, 200: answer('Sync progress for each peer.', ref('Peers')) },
  },
  post: {
    summary: 'Sync with another store, or send a sync protocol message',
    parameters: [name],
    requestBody: { required: true, content: { ...content(ref('Peer')), ...content(bytes, syncMessage) } },
    responses: {
      ...common,
      200: {
        description: 'The sync summary, or the response message.',
        content: { ...content(ref('SyncReport')), ...content(bytes, syncMessage) },
      },
      202: answer('Live sync has started.', ref('Peer')),
      409: error('One of the two stores was restored, or its clock is wrong.'),
      413: error('The message is too large.'),
      415: error('The body is neither JSON nor a sync message.'),
      503: error('The other store could not be reached.'),
    },
  },
  delete: {
    summary: 'Stop a live sync',
    parameters: [name, { ...query('peer', 'The peer address.', { type: 'string' }), required: true }],
    responses: {
      ...common,
      204: { description: 'Stopped. Events in flight still arrive.' },
      404: error('The database does not exist, or has no live sync with that store.'),
    },
  },
}

export const openApi = {
  openapi: '3.1.0',
  info: {
    title: 'LatticeDB event databases',
    version,
    description: 'Offline-capable event stores that sync with each other without losing events.',
    license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
  },
  paths: {
    '/openapi.json': {
      get: { summary: 'This document', security: [], responses: { 200: answer('OpenAPI 3.1.', { type: 'object' }) } },
    },
    '/db': {
      get: {
        summary: 'List databases',
        responses: {
          ...refused,
          ...notModified,
          200: answer('The database names.', ref('Databases')),
          400: error('Invalid parameter.'),
        },
      },
    },
    '/db/{name}': {
      get: {
        summary: 'Describe a database',
        parameters: [name],
        responses: { ...common, ...notModified, 200: answer('The database.', ref('Database')) },
      },
      put: {
        summary: 'Create a database or update its settings',
        parameters: [name],
        ...settings,
        responses: { ...made, 200: answer('Already exists.', ref('Database')) },
      },
      post: { summary: 'Create a database', parameters: [name], ...settings, responses: made },
      delete: {
        summary: 'Delete a database with its events and views',
        parameters: [name],
        responses: { ...common, 204: { description: 'Deleted.' }, 409: made[409] },
      },
    },
    '/db/{name}/e': { get: feed, post: appended, delete: erased },
    '/db/{name}/e/{key}': oneEvent,
    '/db/{name}/v': {
      get: {
        summary: "List a database's views",
        parameters: [name],
        responses: { ...common, ...notModified, 200: answer('The status of each view.', ref('Views')) },
      },
    },
    '/db/{name}/v/{view}': ownView,
    '/{name}/{view}': { get: seen },
    '/db/{name}/v/{view}/changes': viewChanges,
    '/db/{name}/v/{view}/resume': {
      post: {
        summary: 'Resume a view after its code threw an error',
        parameters: [name, view],
        responses: { ...common, ...unknownView, 204: { description: 'Resumed.' } },
      },
    },
    '/db/{name}/sync': synced,
    '/db/{name}/conflicts': {
      get: {
        summary: 'List keys with conflicting values; a value rejected by this store has sequence 0',
        parameters: [name, limit, query('after', 'Continue after this conflict or key.', { type: 'string' })],
        responses: { ...common, ...notModified, 200: answer('Both values of each conflict.', ref('Conflicts')) },
      },
    },
  },
  components: { schemas, securitySchemes: { bearer: { type: 'http', scheme: 'bearer' } } },
  security: [{ bearer: [] }, {}],
}
