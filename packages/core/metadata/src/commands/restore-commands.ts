import { isError, type Result } from '@naru/model'
import { array, boolean, bytes, int32, int64, struct, type Type, uuid } from '@naru/protocol'
import type { DecideContext } from '../controller-settings.ts'
import type { MetadataImage } from '../image.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import type { MetadataRecord } from '../records/records.ts'
import { decideBeginRestore, decideFinishRestore } from '../restore/cluster-restore.ts'
import {
  backupTopic,
  configList,
  deletedRemoteLogList,
  featureList,
} from '../restore/metadata-backup.ts'
import { decideRestoreSettings, decideRestoreTopic } from '../restore/restored-contents.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

/** The steps of `naru cluster restore`, in order. A step that is already done has no effect. */
export const restoreCommands = {
  beginRestore: step(
    struct({ ownerEpoch: int32, leaderEpoch: int32, nextProducerId: int64, features: featureList }),
    decideBeginRestore,
  ),
  restoreSettings: step(
    struct({
      settings: array(bytes),
      deletedRemoteLogs: deletedRemoteLogList,
      deletedTopicIds: array(uuid),
    }),
    decideRestoreSettings,
  ),
  restoreTopic: step(
    struct({ topic: backupTopic, topicDefaults: configList, hasRecords: boolean }),
    decideRestoreTopic,
  ),
  finishRestore: step(struct({}), decideFinishRestore),
}

function step<Q>(
  request: Type<Q>,
  decide: (
    image: MetadataImage,
    request: ReadonlyDeep<NoInfer<Q>>,
    context: DecideContext,
  ) => Result<readonly MetadataRecord[]>,
) {
  return defineCommand({
    request,
    response: struct({}),
    isIdempotent: true,
    decide(image, fields, context) {
      const records = decide(image, fields, context)
      return isError(records) ? rejectCommand(records) : { records, response: {} }
    },
  })
}
