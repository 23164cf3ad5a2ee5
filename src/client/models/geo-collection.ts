/** Features on the globe, stored as the table `(id text PRIMARY KEY, geometry geography, properties jsonb)`. */
import { DbError } from '../../base/index.ts'
import { jsonOf, requireDefined } from '../../encoding/json.ts'
import { invalid } from '../../models/documents/paths.ts'
import type { AnyRow, Queryable } from '../client.ts'
import { checkOptions } from '../options.ts'
import { ModelTable, Parameters, type Results, resultsOf } from './model-table.ts'

/** Degrees on WGS 84. */
export type Position = readonly [longitude: number, latitude: number]

/** A two-dimensional GeoJSON geometry. */
export type GeoJsonGeometry =
  | { readonly type: 'Point'; readonly coordinates: Position }
  | { readonly type: 'MultiPoint' | 'LineString'; readonly coordinates: readonly Position[] }
  | { readonly type: 'MultiLineString' | 'Polygon'; readonly coordinates: readonly (readonly Position[])[] }
  | { readonly type: 'MultiPolygon'; readonly coordinates: readonly (readonly (readonly Position[])[])[] }
  | { readonly type: 'GeometryCollection'; readonly geometries: readonly GeoJsonGeometry[] }

/** A position stands for a point. */
export type Place = Position | GeoJsonGeometry

export interface FeatureInput<P> {
  /** A number is stored and returned as its text. */
  readonly id: string | number
  readonly geometry: Place
  readonly properties?: P | null
}

/** A GeoJSON feature. */
export interface Feature<P> {
  readonly type: 'Feature'
  readonly id: string
  readonly geometry: GeoJsonGeometry
  readonly properties: P
}

/** `distance` is in metres on the spheroid. */
export type NearFeature<P> = Feature<P> & { readonly distance: number }

export interface GeoQueryOptions<P> {
  /** Keeps the features whose properties contain these, as jsonb's `@>`. */
  readonly where?: Partial<P>
  readonly limit?: number
}

export interface NearOptions<P> extends GeoQueryOptions<P> {
  /** In metres. */
  readonly radius?: number
}

/** With this many decimal places every coordinate reads back as it was written. */
const columns = 'id, st_asgeojson(geometry, 25)::json as geometry, properties'

function geoJsonOf(place: Place): string {
  return jsonOf(Array.isArray(place) ? { type: 'Point', coordinates: place } : place)
}

function checkedId(id: string | number): string {
  if (Number.isFinite(id)) return String(id)
  if (typeof id === 'string' && id.isWellFormed() && !id.includes('\0')) return id
  throw invalid('a feature id must be a number, or a well-formed string without NUL', 'Give each feature an id.')
}

const featureOf = <F>(row: AnyRow): F => ({ type: 'Feature', ...row }) as F

export class GeoCollection<P extends object = Record<string, unknown>> {
  readonly name: string
  readonly #table: ModelTable

  constructor(db: Queryable, name: string) {
    this.name = name
    this.#table = new ModelTable(db, name, {
      body: `(id text primary key, geometry geography not null check (st_isvalid(geometry)),
        properties jsonb not null default '{}')`,
      column: 'geometry',
      script: (create) =>
        `create extension if not exists postgis; ${create}; create index on ${this.#table.name} using gist (geometry)`,
      configure: async () => {},
    })
  }

  /** Creates the postgis extension, the table and its spatial index. Every other method does so on first use. */
  ready(): Promise<void> {
    return this.#table.ready()
  }

  /**
   * Inserts or replaces a feature.
   *
   *   await cafes.put('flore', [2.3326, 48.8541], { name: 'Café de Flore' })
   */
  put(id: string | number, geometry: Place, properties?: P): Promise<void> {
    return this.putMany([{ id, geometry, properties }])
  }

  /**
   * Inserts or replaces features in one statement. The last one with an id wins.
   *
   *   await cafes.putMany(featureCollection.features)
   */
  async putMany(features: readonly FeatureInput<P>[]): Promise<void> {
    const unique = [...new Map(features.map((feature) => [checkedId(feature.id), feature])).values()]
    const values = [
      unique.map(({ id }) => id),
      unique.map(({ geometry }) => geoJsonOf(geometry)),
      unique.map(({ properties }) => jsonOf(properties ?? {})),
    ]
    const upsert = `insert into ${this.#table.name} (id, geometry, properties)
      select id, st_geomfromgeojson(shape), properties::jsonb
      from unnest($1::text[], $2::text[], $3::text[]) as given (id, shape, properties)
      on conflict (id) do update set geometry = excluded.geometry, properties = excluded.properties`
    try {
      await this.#table.query(upsert, values)
    } catch (error) {
      if (!(error instanceof DbError && error.code === 'check_violation' && /geometry_check/.test(error.message)))
        throw error
      throw new DbError('invalid_parameter_value', 'invalid geometry: the rings of a polygon cross or are misplaced', {
        detail: error.detail,
        hint: 'A polygon is one simple outer ring, followed by holes that lie inside it.',
      })
    }
  }

  async get(id: string | number): Promise<Feature<P> | undefined> {
    const { rows } = await this.#table.query(`select ${columns} from ${this.#table.name} where id = $1`, [
      checkedId(id),
    ])
    return rows.map(featureOf<Feature<P>>)[0]
  }

  /** Returns whether the feature existed. */
  async delete(id: string | number): Promise<boolean> {
    return (await this.#table.query(`delete from ${this.#table.name} where id = $1`, [checkedId(id)])).rowCount > 0
  }

  /**
   * Returns features by their distance, the nearest first.
   *
   *   const closest = await cafes.near([2.35, 48.85], { radius: 2000, limit: 10 }).toArray()
   */
  near(place: Place, options: NearOptions<P> = {}): Results<NearFeature<P>> {
    return this.#search(place, options, ['where', 'limit', 'radius'], (origin, parameters, filter) => {
      const { radius, limit } = options
      const distance = `st_distance(geometry, ${origin})`
      const within = (metres: string): string => `st_dwithin(geometry, ${origin}, ${metres})`
      const inRadius = radius === undefined ? 'true' : within(parameters.add(radius, 'float8'))
      // The index orders by distance on the sphere. Its first features bound the distance of the nearest on the spheroid.
      const found = { extra: `, ${distance} as distance`, test: inRadius, order: ' order by distance' }
      if (limit === undefined) return found
      const nearest = `select ${distance} as metres from ${this.#table.name} where ${inRadius}${filter}
        order by geometry <-> ${origin}${parameters.count('limit', limit)}`
      const test = `${within('reach')} and ${distance} <= ${parameters.add(radius ?? Infinity, 'float8')}`
      return { ...found, test, joined: `(select max(metres) + 0.001 as reach from (${nearest}) nearest) bound, ` }
    })
  }

  /**
   * Returns the features that share a point with the place, such as the zones that contain a position.
   *
   *   const zonesHere = await zones.intersecting([2.35, 48.85]).toArray()
   */
  intersecting(place: Place, options: GeoQueryOptions<P> = {}): Results<Feature<P>> {
    return this.#search(place, options, ['where', 'limit'], (area) => ({ test: `st_intersects(geometry, ${area})` }))
  }

  /**
   * Returns the features that lie wholly in an area, its boundary included.
   *
   *   for await (const cafe of cafes.within(district)) console.log(cafe.id)
   */
  within(area: GeoJsonGeometry, options: GeoQueryOptions<P> = {}): Results<Feature<P>> {
    return this.#search(area, options, ['where', 'limit'], (outer) => ({ test: `st_coveredby(geometry, ${outer})` }))
  }

  #search<F>(
    place: Place,
    options: GeoQueryOptions<P>,
    known: readonly string[],
    clauses: (
      operand: string,
      parameters: Parameters,
      filter: string,
    ) => { test: string; extra?: string; order?: string; joined?: string },
  ): Results<F> {
    const plan = async () => {
      checkOptions(options, known, 'spatial query')
      const parameters = new Parameters()
      const operand = `st_geomfromgeojson(${parameters.add(geoJsonOf(place), 'text')})::geography`
      const { where, limit } = options
      const filter =
        where === undefined ? '' : ` and properties @> ${parameters.add(jsonOf(where, requireDefined), 'jsonb')}`
      const { test, extra = '', order = '', joined = '' } = clauses(operand, parameters, filter)
      const text = `select ${columns}${extra} from ${joined}${this.#table.name} where ${test}${filter}${order}`
      return { text: text + parameters.count('limit', limit), values: parameters.values }
    }
    return resultsOf(this.#table, plan, featureOf<F>)
  }
}
