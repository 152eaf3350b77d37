/**
 * The controller commands that restore a cluster from its object store. A broker reads the store,
 * and sends these steps in order. `../restore/cluster-restore.ts` explains the phases.
 */
import { isError, kafkaErrors, type Result } from '@naru/model'
import { array, bytes, int32, int64, string, struct, type Type, uuid } from '@naru/protocol'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import { historyCause, type MetadataRecord, restoreChoice } from '../records/records.ts'
import { configList } from '../records/remote-log-codecs.ts'
import {
  decideBeginRestore,
  decideClearTopics,
  decideFinishRestore,
} from '../restore/cluster-restore.ts'
import { decideStartHistory, historyIdOf } from '../restore/history.ts'
import { backupTopic, deletedRemoteLogList, featureList } from '../restore/metadata-backup.ts'
import { decideRestoreSettings, decideRestoreTopic } from '../restore/restored-contents.ts'
import { defineCommand, rejectCommand } from './command-definition.ts'

/** The history that a step was planned for. */
const key = { historyId: int64 }

/** The start of a history, then the steps of a restore. A step that is done has no effect. */
export const restoreCommands = {
  startHistory: defineCommand({
    request: struct({ cause: historyCause, parentId: int64 }),
    response: struct({}),
    isIdempotent: true,
    decide: decideStartHistory,
  }),
  beginRestore: step(
    struct({
      ...key,
      choice: restoreChoice,
      storeId: string,
      leaderEpoch: int32,
      nextProducerId: int64,
      features: featureList,
    }),
    decideBeginRestore,
  ),
  clearTopics: step(struct({ ...key, topicIds: array(uuid) }), decideClearTopics),
  restoreSettings: step(
    struct({
      ...key,
      settings: array(bytes),
      deletedRemoteLogs: deletedRemoteLogList,
      deletedTopicIds: array(uuid),
    }),
    decideRestoreSettings,
  ),
  restoreTopic: step(
    struct({ ...key, topic: backupTopic, topicDefaults: configList, loading: array(int32) }),
    decideRestoreTopic,
  ),
  finishRestore: step(struct(key), decideFinishRestore),
}

function step<Q extends { historyId: bigint }>(
  request: Type<Q>,
  decide: (
    image: MetadataImage,
    request: ReadonlyDeep<NoInfer<Q>>,
    context: DecideContext,
  ) => Result<readonly MetadataRecord[]> | Decision<object>,
) {
  return defineCommand({
    request,
    response: struct({}),
    isIdempotent: true,
    decide(image, fields, context) {
      // The store may have changed since an earlier history made its plan, so that plan is void.
      if ((fields as Q).historyId !== historyIdOf(image)) {
        const message = 'The cluster has started another history. Run naru cluster restore again'
        return rejectCommand(kafkaErrors.NOT_CONTROLLER.withMessage(message))
      }
      const result = decide(image, fields, context)
      if (isError(result)) return rejectCommand(result)
      return 'records' in result ? result : { records: result, response: {} }
    },
  })
}
