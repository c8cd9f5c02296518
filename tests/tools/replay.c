/* Runs a fuzz target on files, without libFuzzer: replay_NAME FILE... */
#include "../fuzz/input.h"

#include <stdio.h>

#pragma weak LLVMFuzzerInitialize

int main(int argc, char **argv)
{
    static uint8_t data[1 << 20];

    if (LLVMFuzzerInitialize != NULL)
        LLVMFuzzerInitialize(&argc, &argv);
    for (int i = 1; i < argc; i++) {
        FILE *file = fopen(argv[i], "rb");
        size_t size;

        MUST(file != NULL);
        size = fread(data, 1, sizeof(data), file);
        fclose(file);
        fprintf(stderr, "%s\n", argv[i]);
        LLVMFuzzerTestOneInput(data, size);
    }
    return 0;
}
