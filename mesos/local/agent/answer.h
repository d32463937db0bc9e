/* What a runtime says about a task or a container. */
#ifndef AURORA_MESOS_LOCAL_ANSWER_H
#define AURORA_MESOS_LOCAL_ANSWER_H

enum answer {
    ANSWER_UNKNOWN, /* it could not be asked; this is neither good nor bad, and must change nothing */
    ANSWER_NO,
    ANSWER_YES,
};

#endif
