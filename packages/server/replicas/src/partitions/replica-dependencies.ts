import type { RemoteLogs } from './remote-log.ts'
import type { ReplicaOwner } from './replica-roles.ts'

/** Dependencies shared by all replicas on this broker. */
export interface SharedDependencies<Replica> extends ReplicaOwner<Replica> {
  readonly remoteLogs?: RemoteLogs
  /**
   * Called before an uncleanly elected replica leads, until it returns undefined. During a restore
   * of the cluster, each call appends a part of the partition's backup to the log.
   */
  loadBackup?(replica: Replica): Promise<void> | undefined
}
