// The types of the API's replies. `npm run types` generates schema.d.ts from openapi.json.
import type { components } from "./schema";

type Schemas = components["schemas"];

export type ActionResult = Schemas["ActionResult"];
export type Attempt = Schemas["Attempt"];
export type Breakdown = Schemas["Breakdown"];
export type BreakdownValue = Schemas["BreakdownValue"];
export type BulkResult = Schemas["BulkResult"];
export type DeadGroup = Schemas["DeadGroup"];
export type DeadGroups = Schemas["DeadGroups"];
export type Doctor = Schemas["Doctor"];
export type FailingList = Schemas["FailingList"];
export type FailingName = Schemas["FailingName"];
export type Finding = Schemas["Finding"];
export type Flow = Schemas["Flow"];
export type FlowDetails = Schemas["FlowDetails"];
export type FlowList = Schemas["FlowList"];
export type FlowMember = Schemas["FlowMember"];
export type History = Schemas["History"];
/** The Laravel package adds `batches`. */
export type Info = Schemas["Info"] & { batches?: true };
export type Job = Schemas["Job"];
export type JobPage = Schemas["JobList"];
export type JobSummary = Schemas["JobSummary"];
export type Limit = Schemas["Limit"];
export type NameList = Schemas["NameList"];
export type NameMetrics = Schemas["NameMetrics"];
export type NameSeries = Schemas["NameSeries"];
export type NewestJobs = Schemas["NewestJobs"];
export type Overview = Schemas["Overview"];
export type Pause = Schemas["Pause"];
export type Preview = Schemas["Preview"];
export type Queue = Schemas["Queue"];
export type QueueList = Schemas["QueueList"];
export type QueueSummary = Schemas["QueueSummary"];
export type Schedule = Schemas["Schedule"];
export type ScheduleList = Schemas["ScheduleList"];
export type ScheduleRun = Schemas["ScheduleRun"];
export type State = Schemas["State"];
export type Step = Schemas["Step"];
export type StepList = Schemas["StepList"];
export type Undo = NonNullable<StepList["undo"]>;
export type Worker = Schemas["Worker"];
export type WorkerList = Schemas["WorkerList"];
