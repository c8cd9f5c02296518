/* preview.h: the output of hookonce preview and hookonce handlers test. */
#ifndef HOOKONCE_COMMAND_PREVIEW_H
#define HOOKONCE_COMMAND_PREVIEW_H

#include "admin/preview.h"

/* Ends the line that names the event with the outcome, then lists the rows and the forwards. */
void preview_print(const struct preview *preview);
enum status preview_print_json(const struct preview *preview);

#endif
