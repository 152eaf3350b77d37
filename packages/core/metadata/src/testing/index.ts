export { directoryOfBroker, idOf, settingsWith, TestCluster } from './cluster.ts'
