// The sentences for a masked copy.

/** @satisfies {Record<string, [string, string]>} */
export const MASKING_WORDS = {
  isMasked: ['This is a masked copy.', 'Ceci est une copie masquée.'],
  maskedNote: [
    'Names, dates and amounts may be made up, and rows may be missing. Do not use it for your accounts.',
    'Des noms, des dates et des montants peuvent être fictifs, et des lignes manquer. Ne l’utilisez pas pour votre comptabilité.',
  ],
};
