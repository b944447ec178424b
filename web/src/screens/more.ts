/* The screens that are not needed for the first view: one script of their own, loaded behind it. */

export { Account } from '../account/account'
export { OnCall } from '../oncall/oncall'
export { Cluster } from './cluster'
export { Deliveries } from './deliveries'
export { Find } from './find'
export { KeyList } from './keys'
export { NewSilence, Silences } from './silence'
export { Tasks } from './tasks'
export { Timeline } from './timeline'
