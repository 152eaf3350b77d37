/** What the table of situations (situations.ts) needs from each kind of reader. */
import type { Client, Gap } from '@naru/client'

/** The cluster that the situations of one test file share. */
export interface Environment {
  /** The Kafka addresses, separated by commas. */
  readonly bootstrap: string
  /** The gRPC address of a broker that no situation stops. */
  readonly grpc: string
  readonly client: Client
}

export interface Subscription {
  /** Identifies the stored position: a reader that starts again under this name resumes. */
  readonly name: string
  /** The records have a string key, and JSON such as `{"id":"a1"}` as their value. */
  readonly topic: string
  /** If set, the reader subscribes to this regular expression, which matches `topic`. */
  readonly pattern?: string
}

/** Disposal stops the reader cleanly, so that it stores its position. */
export interface RunningReader extends AsyncDisposable {
  /** The `id` of each record that has reached the application since this start. */
  ids(): readonly string[] | Promise<readonly string[]>
  /** The gaps that this start has reported, in a log, an error or a status that users see. */
  gaps(): readonly Gap[] | Promise<readonly Gap[]>
}

/** A reader with its default options. */
export interface ReaderKind {
  readonly name: string
  /** Where it starts without a stored position. */
  readonly start: 'earliest' | 'latest'
  readonly atGap: 'continues' | 'continues after deletions' | 'stops at deletions' | 'stops'
  /**
   * With `rejects`, `open` rejects for a topic that does not exist, with an error that names it.
   */
  readonly missingTopic: 'waits' | 'rejects'
  readonly hasPatterns: boolean
  /**
   * Starts a reader. One that starts at `latest`, or waits for its topic, has subscribed by then.
   */
  open(environment: Environment, subscription: Subscription): Promise<RunningReader>
}
