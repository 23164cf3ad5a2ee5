/** The methods of a `Queryable` that return the handle of a data model. A handle runs its statements through the same object. */
import type { Queryable } from '../client.ts'
import { Collection } from './collection.ts'
import type { CollectionOptions } from './collection-types.ts'
import { GeoCollection } from './geo-collection.ts'
import { Graph } from './graph.ts'
import { KeyValue, type KeyValueOptions } from './key-value.ts'
import { TimeSeries } from './time-series.ts'
import type { Columns, TimeSeriesOptions } from './time-series-types.ts'

export abstract class ModelHandles {
  collection<T extends object, Bson extends boolean>(
    this: Queryable,
    name: string,
    options?: CollectionOptions,
  ): Collection<T, Bson> {
    return new Collection(this, name, options)
  }

  geo<P extends object = Record<string, unknown>>(this: Queryable, name: string): GeoCollection<P> {
    return new GeoCollection(this, name)
  }

  kv<V = unknown>(this: Queryable, namespace: string, options?: KeyValueOptions): KeyValue<V> {
    return new KeyValue(this, namespace, options)
  }

  graph(this: Queryable, name: string): Graph {
    return new Graph(this, name)
  }

  timeSeries<const C extends Columns, T extends string = 'time'>(
    this: Queryable,
    name: string,
    options: TimeSeriesOptions<C, T>,
  ): TimeSeries<C, T> {
    return new TimeSeries(this, name, options)
  }
}
