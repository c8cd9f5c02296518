<?php

// The marks of ApplyOnce. Copy this file to database/migrations.

use Illuminate\Database\Migrations\Migration;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\Schema;

return new class extends Migration
{
    public function up(): void
    {
        Schema::create('webhook_marks', function (Blueprint $table): void {
            $table->engine = 'InnoDB'; // Only MySQL and MariaDB use this.
            $table->char('id', 64)->primary();
            $table->timestamp('created_at')->useCurrent();
        });
    }

    public function down(): void
    {
        Schema::dropIfExists('webhook_marks');
    }
};
