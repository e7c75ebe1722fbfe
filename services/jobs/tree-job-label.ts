/** The key of the label that holds a tree job's id on every revision that the job makes. An undo finds them by it. */
export const TREE_JOB_LABEL = "tree-job";
