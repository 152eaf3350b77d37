export { entries, raftStorageContract, write } from '../storage/raft-storage.contract.ts'
