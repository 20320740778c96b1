CREATE TABLE `posts` (
	`id` integer PRIMARY KEY NOT NULL,
	`author` integer,
	`title` text,
	FOREIGN KEY (`author`) REFERENCES `users`(`id`) ON UPDATE no action ON DELETE cascade
);
--> statement-breakpoint
CREATE TABLE `users` (
	`id` integer PRIMARY KEY NOT NULL,
	`name` text
);
