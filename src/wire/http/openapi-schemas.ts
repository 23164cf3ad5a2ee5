/**
 * What is in requests and answers, as JSON Schemas of the OpenAPI document.
 *
 * Not here: routes (openapi.ts).
 */
export const ref = (name: string) => ({ $ref: `#/components/schemas/${name}` })

const integer = { type: 'integer', minimum: 0 }
const text = { type: 'string' }
const object = (required: readonly string[], properties: Record<string, object>, more = false) => ({
  type: 'object',
  required,
  properties,
  additionalProperties: more,
})
const list = (items: object) => ({ type: 'array', items })

const positions = { type: 'object', additionalProperties: integer, description: 'Keyed by store.' }

const event = {
  key: ref('Key'),
  at: { ...integer, description: 'Event time, in milliseconds since the Unix epoch.' },
  position: { ...integer, description: "Position in this store's arrival order." },
  origin: { ...text, description: 'The store that received it first, and its incarnation.' },
  sequence: { ...integer, description: 'Sequence number at the origin.' },
  timestamp: { ...integer, description: 'Hybrid timestamp of the append, microseconds.' },
  contentType: text,
  value: { description: 'The JSON value as appended, or a string for text.' },
  base64: { ...text, description: 'The value, for other content types.' },
  redacted: { const: true, description: 'The value was erased.' },
}

export const schemas = {
  Key: { type: 'string', pattern: '^[0-7][0-9A-HJKMNP-TV-Z]{25}$', description: 'ULID.' },
  Cursor: { type: 'string', pattern: '^[0-9a-f]{32}\\.[0-9a-f]{16}\\.[0-9]+$' },
  Event: object(['key', 'at', 'position', 'origin', 'sequence', 'timestamp', 'contentType'], event),
  Page: object(['events', 'next', 'cursor'], {
    events: list(ref('Event')),
    next: { ...integer, description: 'Pass as lc to continue.' },
    cursor: { ...ref('Cursor'), description: 'The position qualified by its store. Other stores reject it.' },
  }),
  Bulk: object(['events'], {
    events: list({ oneOf: [ref('Event'), { type: 'null' }] }),
    rest: { ...list(text), description: 'Keys that did not fit in this response. Request them next.' },
  }),
  Range: object(['events'], { events: list(ref('Event')), afterKey: ref('Key') }),
  Keys: object(['keys'], { keys: list(ref('Key')) }),
  Envelope: object([], {
    key: ref('Key'),
    at: { oneOf: [integer, text] },
    value: {},
    base64: text,
    contentType: text,
  }),
  Databases: object(['databases'], { databases: list(text) }),
  Settings: object([], { schema: { type: 'object', description: 'JSON Schema of the values.' } }),
  Database: object(['name', 'store', 'incarnation', 'position', 'count'], {
    name: text,
    store: { type: 'string', pattern: '^[0-9a-f]{32}$' },
    incarnation: { type: 'string', pattern: '^[0-9a-f]{16}$' },
    position: integer,
    count: integer,
    schema: { type: 'object' },
  }),
  Conflicts: object(['conflicts'], {
    conflicts: list(object(['key', 'kept', 'other'], { key: ref('Key'), kept: ref('Event'), other: ref('Event') })),
    after: { ...text, description: 'Present if more may follow. Pass as after to continue.' },
  }),
  Peer: object(['peer'], {
    peer: { ...text, description: 'Address of a database: http://127.0.0.1:7480/db/orders.' },
    token: { ...text, description: 'Bearer token for the peer.' },
    live: { type: 'boolean', description: 'Keep a live sync, which survives restarts.' },
  }),
  Peers: object(['peers', 'links'], {
    peers: list(
      object(['store', 'incarnation', 'received', 'position', 'acknowledged', 'lag', 'metMs'], {
        store: text,
        incarnation: text,
        received: { ...integer, description: "The peer's position up to which this store has every event." },
        position: { ...integer, description: "The peer's latest known position." },
        acknowledged: { ...integer, description: "This store's position up to which the peer has every event." },
        lag: object(['toReceive', 'toSend'], { toReceive: integer, toSend: integer }),
        metMs: { ...integer, description: 'Time of the last sync, in milliseconds since the Unix epoch.' },
      }),
    ),
    links: list(
      object(['peer', 'state'], {
        peer: text,
        state: { enum: ['connecting', 'syncing', 'synced', 'offline'] },
        error: text,
      }),
    ),
  }),
  SyncReport: object(
    ['peer', 'sent', 'received'],
    { peer: { type: 'object' }, sent: integer, received: integer },
    true,
  ),
  ViewDefinition: object(['version', 'aggregates'], {
    name: text,
    version: { type: 'integer', minimum: 1 },
    store: text,
    key: { ...text, description: 'JSON pointer to the grouping key.' },
    aggregates: {
      type: 'object',
      additionalProperties: {
        oneOf: [{ const: 'count' }, { type: 'object', minProperties: 1, maxProperties: 1, additionalProperties: text }],
      },
    },
  }),
  View: object(['name', 'version', 'keyed', 'commutative', 'state', 'positions', 'behind'], {
    name: text,
    version: integer,
    keyed: { type: 'boolean' },
    commutative: { type: 'boolean' },
    state: { enum: ['building', 'live', 'stopped'] },
    answering: object(['version', 'positions'], { version: integer, positions }),
    positions,
    behind: positions,
    failure: object(['message', 'passing'], {
      message: text,
      function: text,
      event: ref('Key'),
      store: text,
      position: integer,
      passing: { type: 'boolean' },
    }),
  }),
  Views: object(['views'], { views: list(ref('View')) }),
  ViewValue: object(['value'], { key: text, value: {} }),
  ViewEntries: object(['entries'], {
    entries: list(object(['key', 'value'], { key: text, value: {} })),
    behind: { ...text, description: 'Continue after this key.' },
  }),
  ViewChanges: object(['changes', 'next', 'reset'], {
    changes: list(
      object(['view', 'key', 'sequence', 'kind', 'positions'], {
        view: text,
        key: text,
        sequence: integer,
        kind: { enum: ['advance', 'correction', 'rebuilt'] },
        old: {},
        new: {},
        positions,
      }),
    ),
    next: integer,
    reset: { type: 'boolean', description: 'Discard previously read values.' },
  }),
  Error: object(['code', 'error'], {
    code: text,
    sqlstate: text,
    error: text,
    detail: text,
    hint: text,
    where: text,
    retry: { type: 'boolean' },
    appended: { ...integer, description: 'Events of the stream that were appended before the failure.' },
  }),
}
