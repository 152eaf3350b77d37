export { idOf, settingsWith, TestCluster } from './cluster.ts'
