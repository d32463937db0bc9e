/* Job files: a rejected file has a message, and an accepted one survives an export. */
#include "core/jobspec/jobspec.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct arena a = { 0 };
    struct jobspec_report report = { .arena = &a };
    struct jobspec spec;
    bool valid = jobspec_read_file((struct str){ (const char *)data, (uint32_t)n }, &spec, &report);
    assert(valid == !report.error.text.n);

    if (valid) {
        thrift_normalize(&api_job_configuration_desc, spec.job, &a);
        jobspec_check_task(spec.job->task_config, &report);
        assert(jobspec_is_lossless(spec.job, jobspec_best_format(spec.job)));

        struct api_job_diff diff = jobspec_diff(spec.job, spec.job, &a);
        for (uint32_t i = 0; i < diff.n_fields; i++) assert(str_eq(diff.fields[i].before, diff.fields[i].after));
    }
    arena_release(&a);
    return 0;
}
